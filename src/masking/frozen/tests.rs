//! Literal samples of what the released versions compute. Never change one.

use super::{line_for_job_id, mask_for_job_id};

/// Each sample is a command and its masked form, with `¦` between their words.
fn assert_masked(samples: &[(&str, &str)]) {
    for (command, expected) in samples {
        let words = Vec::from_iter(command.split('¦').map(str::to_owned));
        assert_eq!(mask_for_job_id(&words).join("¦"), *expected);
    }
}

#[test]
fn names_of_secrets_are_masked_as_released() {
    assert_masked(&[
        (
            "A_PASSWORD=X¦passwd=X¦pass-phrase=X¦a.secret=X¦Token=X",
            "A_PASSWORD=***¦passwd=***¦pass-phrase=***¦a.secret=***¦Token=***",
        ),
        (
            "API_KEY=X¦secret-key=X¦AWS_SECRET_ACCESS_KEY=X¦authorization=X",
            "API_KEY=***¦secret-key=***¦AWS_SECRET_ACCESS_KEY=***¦authorization=***",
        ),
        (
            "A_PWD=X¦A_PASS=X¦--a-pass=X¦REDISCLI_AUTH=X",
            "A_PWD=***¦A_PASS=***¦--a-pass=***¦REDISCLI_AUTH=***",
        ),
        (
            "pwd=X¦pass=X¦a_pw=X¦a_key=X¦auth=X¦cookie=X¦bearer=X¦token_a=X",
            "pwd=X¦pass=X¦a_pw=X¦a_key=X¦auth=X¦cookie=X¦bearer=X¦token_a=X",
        ),
        (
            "--no-password=X¦--ask-pass=X¦--skip-password=X¦a/token=X¦é_token=X",
            "--no-password=X¦--ask-pass=X¦--skip-password=***¦a/token=X¦é_token=X",
        ),
    ]);
}

#[test]
fn values_of_names_are_masked_as_released() {
    assert_masked(&[
        (
            "--password¦X Y¦--token¦-X¦-token¦X¦--token¦",
            "--password¦***¦--token¦-X¦-token¦X¦--token¦",
        ),
        (
            "token=¦token= X¦token=$X¦--env=A_PASS=X¦a=b=token=X",
            "token=¦token= ***¦token=***¦--env=A_PASS=***¦a=b=token=X",
        ),
        (
            "token:X¦token: X¦Authorization:X¦-H¦token:X",
            "token:X¦token: ***¦Authorization:***¦-H¦token:***",
        ),
        (
            "--header=X-Api-Key: X¦--header¦token:X",
            "--header=X-Api-Key: ***¦--header¦token:X",
        ),
    ]);
}

#[test]
fn short_options_are_masked_as_released() {
    assert_masked(&[
        (
            "mysqldump¦-pX¦-p¦db¦--password¦db",
            "mysqldump¦-p***¦-p¦db¦--password¦db",
        ),
        (
            "/bin/mariadb¦-pX¦--password¦db",
            "/bin/mariadb¦-p***¦--password¦db",
        ),
        ("mydumper¦-p¦X¦-pX", "mydumper¦-p¦***¦-p***"),
        ("mongodump¦-p¦X¦-p¦-a", "mongodump¦-p¦***¦-p¦-a"),
        ("sshpass¦-p¦X¦mysql¦-p¦db", "sshpass¦-p¦***¦mysql¦-p¦db"),
        ("redis-cli¦-a¦X¦-aX¦-pX", "redis-cli¦-a¦***¦-a***¦-pX"),
        ("valkey-cli¦-a¦X", "valkey-cli¦-a¦***"),
        (
            "mysql=a¦-pX¦mysql a¦-pX¦zip¦-P¦X",
            "mysql=a¦-pX¦mysql a¦-pX¦zip¦-P¦X",
        ),
        (
            "curl¦-u¦u:X¦--user¦u:X:Y¦-u¦u¦-u¦u:¦-uu:X",
            "curl¦-u¦u:***¦--user¦u:***¦-u¦u¦-u¦u:¦-uu:X",
        ),
        (
            "mysql¦/bin/curlie¦-pX¦-u¦u:X",
            "mysql¦/bin/curlie¦-pX¦-u¦u:X",
        ),
        ("curl¦-u¦redis://X@h", "curl¦-u¦redis:***"),
    ]);
}

#[test]
fn scripts_are_masked_as_released() {
    assert_masked(&[
        ("sh¦-c¦token=X a --token X", "sh¦-c¦token=*** a --token ***"),
        (
            r#"bash¦-lc¦token=$X;token="$X";token=X"#,
            r#"bash¦-lc¦token=$X;token="$X";token=***"#,
        ),
        (
            r#"ssh¦h¦a --token 'X Y' --token "X Y" b"#,
            r#"ssh¦h¦a --token '***' --token "***" b"#,
        ),
        ("-c¦mysql -pX; a -pX", "-c¦mysql -p***; a -pX"),
        (
            "-c¦mysql|a -pX;mysql&a -pX;mysql\na -pX",
            "-c¦mysql|a -pX;mysql&a -pX;mysql\na -pX",
        ),
        (
            "-c¦(mysql -pX)<token=X>token=X`token=X`",
            "-c¦(mysql -p***)<token=***>token=***`token=***`",
        ),
        (
            r"-c¦a --token X\ Y b --token 'X Y",
            "-c¦a --token *** b --token *** Y",
        ),
        (r"-c¦a --token X'Y Z'é b ' \", r"-c¦a --token *** b ' \"),
        (r#"-c¦a "b 'token=X c'""#, r#"-c¦a "b 'token=***'""#),
        (r#"-c¦-c "-c '-c token=X'""#, r#"-c¦-c "-c '-c token=***'""#),
        (
            r#"-c¦-c "-c 'mysql -c -pX'""#,
            r#"-c¦-c "-c 'mysql -c -pX'""#,
        ),
        (r"-c¦a\ b\ token=X", r"-c¦a\ b\ token=X"),
    ]);
}

#[test]
fn logins_are_masked_as_released() {
    assert_masked(&[
        (
            "mysql://u:X@h/d¦mysql://u:X@/Y?Z@h¦mysql://u:é@h",
            "mysql://u:***@h/d¦mysql://u:***@h¦mysql://u:***@h",
        ),
        (
            "mysql://u@h¦mysql://u:@h¦mysql://h:1/d¦https://X@h¦u:X@h",
            "mysql://u@h¦mysql://u:@h¦mysql://h:1/d¦https://X@h¦u:X@h",
        ),
        (
            "mysql://u:X Y@h¦jdbc:mysql://u:X Y@h¦a=mysql://u:X Y@h",
            "mysql://u:***@h¦jdbc:mysql://u:***@h¦a=mysql://u:X Y@h",
        ),
        (
            "--url=a://u:X Y@h¦DBLOCK_URL= a://u:X Y@h¦\u{feff}a+b-c.d://u:X Y@h",
            "--url=a://u:***@h¦DBLOCK_URL= a://u:***@h¦\u{feff}a+b-c.d://u:***@h",
        ),
        ("a b://u:X@h c://u:X@h d", "a b://u:***@h c://u:***@h d"),
        (
            r#"a='b://u:X'Y@h?pwd=Z'c¦a="b://h?pwd=X"c¦b://h?pwd=X'c"#,
            r#"a='b://u:***'c¦a="b://h?pwd=***"c¦b://h?pwd=***"#,
        ),
    ]);
}

#[test]
fn schemes_are_masked_as_released() {
    assert_masked(&[
        (
            "redis://X@h¦REDISS://X@h¦redis+a://X@h¦a=redis://X@h",
            "redis://***@h¦REDISS://***@h¦redis+a://***@h¦a=redis://***@h",
        ),
        (
            "valkey://X@h¦valkeys://X@h¦valkey+a://X@h¦a-redis://X@h",
            "valkey://***@h¦valkeys://***@h¦valkey+a://X@h¦a-redis://X@h",
        ),
        (
            "etcd://X@h¦zk://X@h¦postgres://X@h¦://X@h",
            "etcd://X@h¦zk://X@h¦postgres://X@h¦://X@h",
        ),
        (
            "valkey+pymysql://X@h¦valkey+mysqldb://X@h¦valkey+aiomysql://X@h",
            "valkey+pymysql://***@h¦valkey+mysqldb://***@h¦valkey+aiomysql://***@h",
        ),
        (
            "valkey+mysqlconnector://X@h¦valkey+mariadbconnector://X@h",
            "valkey+mysqlconnector://***@h¦valkey+mariadbconnector://***@h",
        ),
        (
            "valkey+asyncmy://X@h¦valkey+psycopg://X@h¦valkey+psycopg2://X@h",
            "valkey+asyncmy://***@h¦valkey+psycopg://***@h¦valkey+psycopg2://***@h",
        ),
        (
            "valkey+asyncpg://X@h¦valkey+pg8000://X@h",
            "valkey+asyncpg://***@h¦valkey+pg8000://***@h",
        ),
    ]);
}

#[test]
fn parameters_are_masked_as_released() {
    assert_masked(&[
        (
            "a://h?Password=X&b=1¦a://h?passwd=X¦a://h?bypass=X",
            "a://h?Password=***¦a://h?passwd=***¦a://h?bypass=***",
        ),
        (
            "a://h?pwd=X¦a://h?auth=X&pwd=Y¦a://h?token=X¦a://h?pwd=",
            "a://h?pwd=***¦a://h?auth=***¦a://h?token=X¦a://h?pwd=",
        ),
        (
            "a://u:X@h?pwd=Y&b¦a://h?pwd=X:Y@Z¦a://u:X@h?pwd=",
            "a://u:***¦a://h?pwd=***¦a://u:***@h?pwd=",
        ),
    ]);
}

#[test]
fn words_are_quoted_as_released() {
    let words = ["é_-./:=@%+,1", "", "=", "=a", "a b", "it's", "~", "token=X"];
    assert_eq!(
        line_for_job_id(&words.map(str::to_owned)),
        r"é_-./:=@%+,1 '' = '=a' 'a b' 'it'\''s' '~' 'token=***'"
    );
}
