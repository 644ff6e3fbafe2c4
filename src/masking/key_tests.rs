//! Literal samples of what version 0.2.2 takes for a password. Another answer would give a job
//! another key in `dblock crontab`, and let it run twice. Never change one.
//!
//! Samples cannot notice a word that is new to a list. Such a word must not apply to
//! `Rules::FrozenForKeys`, and gets a sample here that shows it.

use super::has_password;

#[test]
fn the_same_parameters_are_secret() {
    let secret = "password passwd passphrase secret token apikey secretkey secretaccesskey \
        authorization a_pwd a_pass a-pass rediscli_auth pass pwd pw bearer key a_key \
        auth cookie credential credentials sig signature X-Amz-Signature Pass_Word \
        a.token token_auth";
    let harmless = "bypass compass overpass monkey turkey hotkey ssl_key tls_key ssh_key gpg_key \
        host_key public_key pubkey lock_key sort_key primary_key foreign_key unique_key \
        partition_key shard_key cache_key object_key group_key project_key config_key \
        queue_key idempotency_key secret_key_base password1 token_id password_file \
        api_key_v2 access account action code hash hmac id jwt login nonce otp pin salt \
        session sid task ticket user";
    for (names, expected) in [(secret, true), (harmless, false)] {
        for name in names.split(' ') {
            assert_eq!(
                has_password(&format!("cron.php?{name}=X")),
                expected,
                "{name}"
            );
        }
    }
}

#[test]
fn the_same_options_are_secret() {
    let secret = "--access-key --account-key --admin-key --app-key --application-key --auth-key \
        --client-key --cron-key --encryption-key --integration-key --licence-key \
        --license-key --master-key --storage-key --subscription-key --api-key --pw \
        --pass -token -Da.key";
    let harmless = "--private-key --signing-key --a-key --key --auth --cookie --no-pass --no-token \
        --ask-pass --skip-pw --use-pw --with-pw --token-auth";
    for (names, expected) in [(secret, true), (harmless, false)] {
        for name in names.split(' ') {
            assert_eq!(has_password(&format!("a {name}=X")), expected, "{name}");
        }
    }
}

#[test]
fn the_same_programs_take_a_password() {
    for text in [
        "mysqldump -pX",
        "mariadb -pX",
        "mydumper -p X",
        "mongodump -p X",
        "sshpass -p X",
        "redis-cli -a X",
        "valkey-cli -aX",
        "curl -u u:X",
        "curl -su u:X",
        "curl --user=u:X",
        "lftp -u u,X",
        "smbclient -U u%X",
        "openssl -k X",
        "openssl -pass pass:X",
        "sqlplus userid=u/X@s",
        "/usr/bin/zip -P X",
        "ls /mysql -pX",
        "find /var/mysql -print",
        "bcp -P X",
        "ipmitool -P X",
        "mosquitto_pub -P X",
        "mosquitto_sub -P X",
        "sqlcmd -P X",
        "unzip -P X",
        "zip -P X",
        "7z -pX",
        "7za -pX",
        "innobackupex -pX",
        "myloader -pX",
        "ncftpget -pX",
        "ncftpput -pX",
        "rar -pX",
        "unrar -pX",
        "xtrabackup -pX",
        "ldapadd -w X",
        "ldapdelete -w X",
        "ldapmodify -w X",
        "ldapsearch -w X",
        "expdp u/X@s",
        "impdp u/X@s",
        "rman u/X@s",
        "sqlldr u/X@s",
        "sqlplus u/X@s",
    ] {
        assert!(has_password(text), "{text}");
    }
    for text in [
        "mysql -p db",
        "curl -u u",
        "openssl -key a",
        "openssl -pass env:A",
        "sqlplus /nolog",
        "/srv/zip -P X",
        "psql -p 1",
        "ssh -p 1",
        "docker login -p X",
        "/a?/7z -pX",
    ] {
        assert!(!has_password(text), "{text}");
    }
}

#[test]
fn the_same_forms_have_a_password() {
    for text in [
        r"a.php?token=\$A",
        "'a.php?token=$A'",
        "a.php?token='X'",
        r"a.php?token\=X",
        "a.php?a=1&key=X",
        "a.php?a=1&amp;key=X",
        "a.php?a=1,token=X",
        "a.php?u[password]=X",
        "a.php?u%5Bpassword%5D=X",
        "a.php?pw=/a+b",
        "a.php?pw=a.crt",
        "a.php?token=/a",
        r#"a.php?{"token":"X"}"#,
        r#"a.php?{"token":1}"#,
        "a -H token:X",
        "a 'Cookie: X'",
        "a Authorization:X",
        "a --auth u:X",
        "a --token X",
        "a --env=A_PASS=X",
        "sh -c 'a --token X'",
        r#"ssh h "mysql -pX""#,
        "a $(mysql -pX)",
        "$(which mysql) -pX",
        "mysql://u:X@h/d",
        "mysql://h/d?password=X",
        "mysql://h/d?bypass=X",
        "redis://X@h",
        "rediss://X@h",
        "valkey://X@h",
        "valkeys://X@h",
        "https://X@h/?a",
        "https://X:x-oauth-basic@h",
        "https://h:1/?a=b@c",
        "https://hooks.slack.com/X",
        "https://discord.com/api/X",
        "https://discordapp.com/api/X",
        "https://a.webhook.office.com/X",
        "https://outlook.office.com/webhook/X",
        "https://api.telegram.org/botX",
        "https://hc-ping.com/X",
        "https://hchk.io/X",
        "https://healthchecks.io/ping/X",
    ] {
        assert!(has_password(text), "{text}");
    }
    for text in [
        "a.php?",
        "a.php?X",
        "a.php?token",
        "a.php?token=",
        "a.php?token=$A",
        "a.php?token=$a",
        "a.php?token=${A}",
        "a.php?token=$(a)",
        "a.php?token=`a`",
        r#""a.php?token=$A""#,
        "a.php?token=***",
        "a.php?token=''",
        "a.php?a=1;key=X",
        "a.php?pw=/a",
        "a.php?pw=./a",
        "a.php?pw=../a",
        "a.php?pw=~/a",
        "a.php?pw=a.pem",
        "a.php?pw=a.key",
        "a.php?pw=a.json",
        "a.php?pw=a.txt",
        "a.php?pw=a.p12",
        "a.php?pw=a.pub",
        "a.php?pw=a.asc",
        r#"a.php?{"token":null}"#,
        "a.php?token:X",
        "a --auth a://h",
        "a --token -a",
        "sh -c 'a --token $A'",
        "mysql; a -pX",
        "mysql://u@h/d",
        "mysql://u:@h/d",
        "mysql://h:1/d?ssl-mode=required",
        "postgres://u@h/d?sslkey=a",
        "sqlite:/a?b",
        "etcd://u@h",
        "zk://u@h",
        "https://h/?a=b@c",
        "https://hc-ping.com/",
        "https://cronitor.link/p/X",
        "https://nosnch.in/X",
    ] {
        assert!(!has_password(text), "{text}");
    }
}
