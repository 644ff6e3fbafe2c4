use super::frozen::mask_for_job_id;
use super::*;

fn masked_by(mask: fn(&[String]) -> Vec<String>, words: &[&str]) -> String {
    mask(&Vec::from_iter(words.iter().map(|&word| word.to_owned()))).join("|")
}

fn masked(words: &[&str]) -> String {
    masked_by(mask, words)
}

#[test]
fn usual_forms_of_passwords_are_masked() {
    for (command, stored) in [
        (
            "/bin/mysqldump|-uroot|-pX|db",
            "/bin/mysqldump|-uroot|-p***|db",
        ),
        ("docker|exec|c|mariadb|-pX", "docker|exec|c|mariadb|-p***"),
        (
            "a|--password=X Y|--api-key|X",
            "a|--password=***|--api-key|***",
        ),
        (
            "env|PGPASSWORD=X|MYSQL_PWD=X",
            "env|PGPASSWORD=***|MYSQL_PWD=***",
        ),
        ("a|--env=DB_PASS=X", "a|--env=DB_PASS=***"),
        ("a|-H|Authorization: Bearer X", "a|-H|Authorization: ***"),
        ("a|--header=X-Api-Key: X", "a|--header=X-Api-Key: ***"),
        ("curl|-u|me:X", "curl|-u|me:***"),
        ("redis-cli|-a|X|save", "redis-cli|-a|***|save"),
        ("a|--uri=pg://u:it's@h/d", "a|--uri=pg://u:***@h/d"),
        (
            "psql|host=h password=X port=1",
            "psql|host=h password=*** port=1",
        ),
        (
            "sh|-c|PGPASSWORD='X Y' a; mysql -pX",
            "sh|-c|PGPASSWORD=*** a; mysql -p***",
        ),
        (
            r#"sh|-c|ssh h "curl -H 'Authorization: X' u""#,
            r#"sh|-c|ssh h "curl -H 'Authorization: ***' u""#,
        ),
    ] {
        assert_eq!(masked(&Vec::from_iter(command.split('|'))), stored);
    }
}

/// Commands with a secret `X`, and what is stored of them.
const NEWER_FORMS: [(&str, &str); 27] = [
    (
        "curl|http://h/?a=1&token=X&b=2",
        "curl|http://h/?a=1&token=***&b=2",
    ),
    ("wget|h/cron.php?cron_key=X", "wget|h/cron.php?cron_key=***"),
    ("a|http://h/?key=X&Sig=X;X", "a|http://h/?key=***&Sig=***"),
    (
        "sh|-c|a 'h?key=X;X' h?pw=X\\&b; c",
        "sh|-c|a 'h?key=***' h?pw=***\\&b; c",
    ),
    ("curl|-d|a=1&user[pass]=X", "curl|-d|a=1&user[pass]=***"),
    (
        r#"a|{"api_key": "X X","b":1}"#,
        r#"a|{"api_key": "***","b":1}"#,
    ),
    (
        r#"sh|-c|a "{\"token\":\"X\"}""#,
        r#"sh|-c|a "{\"token\":\"***\"}""#,
    ),
    ("env|SSHPASS=X X|CF_Key=X", "env|SSHPASS=***|CF_Key=***"),
    ("env|STORAGE_KEY=/X+X==", "env|STORAGE_KEY=***"),
    ("env|DB_PASSWORD_SOURCE=X", "env|DB_PASSWORD_SOURCE=***"),
    (
        "a|--access-key|X|-token|XX",
        "a|--access-key|***|-token|***",
    ),
    ("a|-H|Cookie: id=X", "a|-H|Cookie: ***"),
    ("curl|-sSu|me:X|-ume:X", "curl|-sSu|me:***|-ume:***"),
    ("git|pull|https://X@h/a@b", "git|pull|https://***@h/a@b"),
    (
        "a|https://hooks.slack.com/services/X/X",
        "a|https://hooks.slack.com/***",
    ),
    ("a|-password|XX|-pw|XX", "a|-password|***|-pw|***"),
    ("zip|-rP|X|a.zip", "zip|-rP|***|a.zip"),
    ("curl|-sume:X|--user=X:", "curl|-sume:***|--user=***"),
    ("sqlplus|me/X@//db:1/a", "sqlplus|me/***"),
    (r"sh|-c|a h\?token\=X", r"sh|-c|a h\?token\=***"),
    ("a|h?a=1&amp;key=X'X", "a|h?a=1&amp;key=***"),
    ("lftp|-u|me,X|h", "lftp|-u|me,***|h"),
    ("smbclient|-Ume%X", "smbclient|-Ume%***"),
    ("zip|-P|X|a.zip", "zip|-P|***|a.zip"),
    ("openssl|enc|-pass|pass:X", "openssl|enc|-pass|pass:***"),
    ("sqlplus|-s|me/X@db|@a.sql", "sqlplus|-s|me/***|@a.sql"),
    ("mount|-o|user=me,pass=X", "mount|-o|user=me,pass=***"),
];

#[test]
fn secrets_in_urls_forms_and_more_programs_are_masked() {
    for (command, stored) in NEWER_FORMS {
        assert_eq!(masked(&Vec::from_iter(command.split('|'))), stored);
    }
}

#[test]
fn a_password_may_contain_the_separator_that_comes_before_it() {
    for form in [
        "curl|-u|bob:{}|h",
        "curl|-sSubob:{}|h",
        "curl|--user|bob:{}|h",
        "curl|--user=bob:{}|h",
        "curl|--proxy-user|bob:{}|h",
        "lftp|-u|bob,{}|h",
        "smbclient|-U|bob%{}|h",
        "sqlplus|bob/{}",
        "openssl|enc|-pass|pass:{}",
        "a|--password={}",
        "env|PGPASSWORD={}|a",
        "a|-H|Authorization: {}",
    ] {
        let stored = form.replace("{}", "***");
        for separator in [':', ',', '%', '/', '='] {
            for password in [
                format!("Hunter2{separator}x"),
                format!("Hunter2{separator}"),
            ] {
                let command = form.replace("{}", &password);
                assert_eq!(
                    masked(&Vec::from_iter(command.split('|'))),
                    stored,
                    "{command}"
                );
            }
        }
    }
}

#[test]
fn a_password_in_a_url_may_contain_colons_and_at_signs() {
    for password in ["Hunter2:x", "Hunter2:", "x@Hunter2", "Hunter2:x@Hunter2:x"] {
        let url = format!("mysql://bob:{password}@h:3306/d");
        assert_eq!(masked(&["a", &url]), "a|mysql://bob:***@h:3306/d", "{url}");
    }
}

#[test]
fn what_an_earlier_version_stored_is_masked_when_shown() {
    let quoted = |words: &str| Vec::from_iter(words.split('|').map(shell::quote)).join(" ");
    for (command, masked) in NEWER_FORMS {
        assert_eq!(shown_command(&quoted(command)), quoted(masked));
        assert_eq!(shown_command(&quoted(masked)), quoted(masked));
    }
    assert_eq!(shown_command("a 'h?token=X…"), "a 'h?token=***'");
    assert_eq!(shown_command("a 'b c…"), "a 'b c…");
}

#[test]
fn job_ids_do_not_depend_on_the_newer_forms() {
    for (command, _) in NEWER_FORMS {
        let words = Vec::from_iter(command.split('|'));
        assert_eq!(masked_by(mask_for_job_id, &words), command);
    }
}

#[test]
fn job_ids_take_any_leading_dollar_in_a_script_for_a_variable() {
    let script = "a --password '$ab c' && psql 'host=h password=$ab'";
    let words = ["sh", "-c", script];
    assert_eq!(masked_by(mask_for_job_id, &words), words.join("|"));
}

/// Asserts that `hunter2` is hidden and `last` is not, in a script and in up to three around it.
fn assert_masked_however_often_quoted(script: &str) {
    let styles: [fn(&str) -> String; 3] = [
        shell::quote,
        |script| format!("'{}'", script.replace('\'', r#"'"'"'"#)),
        |script| {
            let escaped = script.replace('\\', r"\\").replace('"', "\\\"");
            format!("\"{}\"", escaped.replace('$', r"\$").replace('`', r"\`"))
        },
    ];
    let in_shell = |script: &str| styles.map(|quoted| format!("sh -c {}", quoted(script)));
    let once = in_shell(script);
    let twice = once.iter().flat_map(|line| in_shell(line));
    for line in twice.chain(once.clone()).chain([script.to_owned()]) {
        for shown in [without_passwords(&line), masked(&["sh", "-c", &line])] {
            assert!(!shown.contains("hunter2"), "{line} is shown as {shown}");
            assert!(shown.contains("last"), "{line} is shown as {shown}");
        }
    }
}

#[test]
fn a_secret_is_masked_however_often_its_script_is_quoted() {
    for script in [
        "curl -H 'Authorization: Bearer hunter2' last",
        "curl -H \"X-Api-Key: hunter2\" last",
        "wget --header='Authorization: Bearer hunter2' last",
        "cd /opt && PGPASSWORD='ab;hunter2' last",
        "a --password='ab(hunter2' | last",
        "a --password \"it's hunter2\" | last",
        "curl -d '{\"token\": \"hunter2\"}' 'h?a=1&key=hunter2' last",
        "a --password='$ab hunter2' last",
        "a --password '$hunter2' last",
        "PGPASSWORD='$AB hunter2' a --password '$AB hunter2' last",
        "a --password=$'hunter2' last",
        "a --password=$'ab hunter2' last",
        "a --password \"\\$ab hunter2\" last",
        "PGPASSWORD=\\$ab\\ hunter2 last",
        "mysql -p'$2y$10$ hunter2' last",
        "curl 'h?token=$hunter2' h?key='`hunter2' last",
        "curl -d '{\"token\": \"$hunter2\"}' last",
        "psql 'host=h password=$hunter2' last",
        "psql 'host=h password=`hunter2' last",
        r"PGPASSWORD=$'ab\'c hunter2' last",
        "a --password '-ab hunter2' last",
        r"sshpass -p \-hunter2 a --password '-hunter2' last",
        "wget -c --password='ab hunter2' last",
        "wget -c '--header=Authorization: Bearer hunter2' last",
        "mysqldump -c -phunter2 last",
        "mysqldump 2>&1 -phunter2 last",
        "curl -d t=$(date | cut -c1) -u me:hunter2 last",
        r#"R="$(curl -H "Authorization: Bearer hunter2" last)""#,
        r#"R="$(mysql -e "select 1" -phunter2 last)""#,
        r#"V="$(cut -d'"' -f2 f)"; mysql -p'hunter2' last"#,
        r#"echo "`mysql -p'a" hunter2' last`""#,
        "rsync --rsh='sshpass -p hunter2 ssh' last",
        "GIT_SSH_COMMAND='sshpass -p hunter2 ssh' last",
    ] {
        assert_masked_however_often_quoted(script);
    }
}

#[test]
fn a_secret_is_masked_however_its_program_and_its_name_are_written() {
    for script in [
        "$(which mysqldump 2>/dev/null) -phunter2 last",
        "\"`command -v curl`\" -u me:hunter2 last",
        "${MYSQLDUMP} -phunter2 last",
        "/opt/mysql-backup.sh --password hunter2 last",
        "mongodump -u maria -p hunter2 last",
        "redis-cli -h mongo1 -a hunter2 last",
        "curl --header X-Api-Key:hunter2 -sH PRIVATE-TOKEN:hunter2 last",
        "wget --header=X-Auth-Token:hunter2 last",
        "curl -fsSLu me:hunter2 last",
        "/opt/client/sqlplus me/hunter2@db last",
        "rman TARGET=sys/hunter2@db last",
        r#"expdp \"sys/hunter2@db as sysdba\" last"#,
        r#"curl -d '{"token" : "hunter2"}' 'h?user%5Bpassword%5D=hunter2' last"#,
        "java -Dapi.key=hunter2 last",
        "a --password \\\n  hunter2 last",
    ] {
        assert_masked_however_often_quoted(script);
    }
}

#[test]
fn a_script_keeps_its_quotes_around_a_masked_secret() {
    for script in [
        r#"R="$(mysql -pX -e "select 1")"; a "$R""#,
        r#"a -d '{"token": "X", "b": 1}'"#,
        r#"a --header='Authorization: X' --password "X" b"#,
        r#"sh -c 'curl -H '\''Authorization: X'\'' b'"#,
        r#"ssh h "curl -d \"{\\\"token\\\": \\\"X\\\"}\" b""#,
    ] {
        assert_eq!(without_passwords(script), script.replace('X', "***"));
    }
}

#[test]
fn other_words_stay() {
    for command in [
        "mkdir|-pv|a",
        "openssl|req|-key|a.key|-keyout|b|-passin|file:c",
        "curl|--anyauth|https://h/|--cookie|a.jar|--auth|basic",
        "rman|target|/|cmdfile=scripts/a.rcv|@scripts/b",
        "a|--private-key|id_rsa|--default-key|me@h|--routing-key|b|--credentials|c/d.ini",
        "rsync|/srv/zip|-P|h:a",
        "dblock|run|--key|k|--key=k|DBLOCK_KEY=k|--url=mysql://h/d?ssl-key=k",
        "a|--sort-key|b|--private-key|/k|--cookie|jar.txt|--skip-auth|c|BYPASS=1",
        "ffmpeg|-pass|1|https://h/?mail=a@b&token=",
        r#"sh|-c|curl "h?token=$T&key=$(cat f)" 'h?key=' 'x'"#,
        r#"sh|-c|a --token "$token" --password="${p:-a b}"; sh -c 'mysql -p$pw'"#,
        r#"ssh|h|mysql -p$MYSQL_PW; a --token="$(cat f)" "h?key=${key}""#,
        r#"sh|-c|a '{"token":"'$TOKEN'"}' '{"token": "'"$token"'"}' 'h?key='"$key""#,
        r#"ssh|h|curl "https://hc-ping.com/$UUID/fail""#,
        r#"sh|-c|ssh h 'PGPASSWORD=$PW a'; ssh h 'TOKEN="$(cat f)" a'"#,
        "mysql|-p|db",
        "pg_dump|--no-password|db",
        "a|--password-file=/p|token:refresh|PWD=/",
        "sh|-c|mysql db; mkdir -pv a",
        r#"sh|-c|a --token="$DBLOCK_TOKEN" it's é"#,
    ] {
        assert_eq!(masked(&Vec::from_iter(command.split('|'))), command);
    }
}

#[test]
fn stored_commands_have_no_passwords() {
    for (argument, stored) in [
        ("mysql://u:p w@x@h/d", "mysql://u:***@h/d"),
        ("--url=mysql://u:p@h/d", "--url=mysql://u:***@h/d"),
        (
            "dblock run --url 'mysql://u:p@h/d' -k k -- mail a@b",
            "dblock run --url 'mysql://u:***@h/d' -k k -- mail a@b",
        ),
        ("mysql://u@h:3306/d", "mysql://u@h:3306/d"),
        (
            "redis-cli -u redis://p@h ping",
            "redis-cli -u redis://***@h ping",
        ),
        ("mysql://u@h/d?pwd=p@w", "mysql://u@h/d?pwd=***"),
        ("https://X:x-oauth-basic@h/", "https://***:***@h/"),
        (r#"{"password":1234,"a":1}"#, r#"{"password":***,"a":1}"#),
        ("https://X:@h/", "https://***:@h/"),
        ("https://u:p@h/", "https://u:***@h/"),
        (
            "curl rediss://:p@h ftp://a:b@c",
            "curl rediss://:***@h ftp://a:***@c",
        ),
        ("DBLOCK_PASSWORD=a b", "DBLOCK_PASSWORD=***"),
        (
            "cd x; DBLOCK_PASSWORD='a b' dblock",
            "cd x; DBLOCK_PASSWORD=*** dblock",
        ),
    ] {
        assert_eq!(masked(&[argument]), stored);
    }
}

/// Returns the ways to give a value to a name.
fn uses_of(name: &str, value: &str) -> Vec<String> {
    if name.starts_with('-') {
        return vec![
            format!("a {name}={value} last"),
            format!("a {name} {value} last"),
        ];
    }
    vec![
        format!("env {name}={value} last"),
        format!("curl -d 'a=1&{name}={value}&b=2' 'h?{name}={value}' last"),
        format!(r#"curl -d '{{"{name}": "{value}"}}' -H '{name}: {value}' last"#),
    ]
}

#[test]
fn a_telling_word_within_a_name_makes_a_secret() {
    let names = "SECRET_KEY_BASE secretKeyBase secret.key.base --secret-key-base token_auth \
        --token-auth --token_auth -token-auth tokenAuth DB_PASSWORD_2 PASSWORD1 PGPASSWORD_PROD \
        DB_PASS_REPORTING APIKeyForShop STRIPE_KEY_LIVE PRIVATE_KEY_BASE64 AUTH_HEADER \
        X-Auth-Token-V2 --pass-phrase --password-hash PASSWORD_RESET_TOKEN_V2 client_secret_value";
    for name in names.split_whitespace() {
        for script in uses_of(name, "hunter2") {
            assert_masked_however_often_quoted(&script);
        }
    }
    for (command, stored) in [
        ("a|SECRET_ID=9f86d081-884c-7d65", "a|SECRET_ID=***"),
        ("a|SECRET_KEY_BASE=/wJalrXUt", "a|SECRET_KEY_BASE=***"),
        ("mysqldump|-pMy_Secret_1|shop", "mysqldump|-p***|shop"),
    ] {
        assert_eq!(masked(&Vec::from_iter(command.split('|'))), stored);
    }
}

#[test]
fn a_fact_about_a_secret_stays() {
    let names = "--password-file --password-stdin --password-command --token-ttl TOKEN_URL \
        TOKEN_URL_PROD --secret-name --secret-id secretName max_tokens tokenizer SECRET_KEY_FILE \
        AWS_ACCESS_KEY_ID token_type --pass-credentials --no-token-auth --show-secret-values \
        --two-pass-encoding KEY_PREFIX SORT_KEY_2 --key2 AUTH_USER secretary_email";
    for name in names.split_whitespace() {
        for script in uses_of(name, "plain") {
            assert_eq!(without_passwords(&script), script);
        }
    }
    for script in [
        "a --token-auth=true TOKEN_BUCKET=10 --secret-key-ring /etc/ring",
        "rake password_migration:run",
        "a SECRET_KEY_BASE=$BASE",
    ] {
        assert_eq!(without_passwords(script), script);
    }
}

const LAUNCHERS: [&str; 15] = [
    "",
    "sudo -u mysql",
    "sudo -iu rsync --",
    "env A=1 nice -n 5 ionice -c3",
    "timeout -s KILL 1h",
    "flock -n /run/lock/mysql",
    "ssh -p 22 tar",
    "docker exec -u root find",
    "docker compose exec -T mysql",
    "kubectl exec cp --",
    "ls /var/lib/mysql | xargs -I {}",
    "cd /var/lib/mysql &&",
    "find /var/lib/mysql -exec",
    "0 3 * * * root",
    "0 3 * * * dblock run --key mysql-1a2b --",
];

/// Returns a line as it is shown, and as it is stored if each of its words is an argument.
fn shown_and_stored(line: &str) -> [String; 2] {
    let words = Vec::from_iter(line.split_whitespace().map(str::to_owned));
    [without_passwords(line), mask(&words).join(" ")]
}

#[test]
fn password_options_apply_behind_any_launcher() {
    for launcher in LAUNCHERS {
        for command in [
            "mysql -pX",
            "/usr/bin/mysql -pX",
            "/opt/mysql-backup.sh -pX",
            "/opt/tools/7z a -pX",
        ] {
            let line = format!("{launcher} {command}");
            for shown in shown_and_stored(&line) {
                assert!(shown.ends_with(" -p***"), "{shown}");
            }
        }
    }
}

#[test]
fn a_path_among_the_arguments_of_a_file_tool_is_no_program() {
    for launcher in LAUNCHERS {
        for command in [
            "find /var/backups/mysql -print",
            "/usr/bin/find . -name mysql -prune",
            r"find mysql \( -empty \) -exec rm {} \; -print",
            "find mysql -exec rm {} + -print",
            "cp -r /usr/bin/mysql -pv /b",
            "tar -C /var/lib mysql -pcf a.tar",
            "rsync /srv/mongo -p h:a",
            "du /var/lib/redis-cli 2>log -ah",
        ] {
            let line = format!("{launcher} {command}");
            for shown in shown_and_stored(&line) {
                assert!(!shown.contains("***"), "{shown}");
            }
        }
    }
}

#[test]
fn where_the_program_is_unclear_its_options_apply() {
    for script in [
        "restore /var/backups/mysql -phunter2 last",
        "./cp mysql -phunter2 last",
        "find /var/backups/mysql -exec restore -phunter2 last",
        "find /opt -name mysql -exec {} -phunter2 last",
        "sudo --other-user rsync mysql -phunter2 last",
        "0 3 * * * rsync mysql -phunter2 last",
        "diff a <(mysql -phunter2 last)",
        "ls() { mysql -phunter2 last; }",
        ">ls mysql -phunter2 last",
        "ls # mysql -phunter2 last",
        "ssh h 'COMPRESS=gzip mysqldump -phunter2 last'",
        r"ssh h zcat a \| mysql -phunter2 last",
        "ssh h ls 'a;' mysql -phunter2 last",
        "rsync -e 'sshpass -p hunter2 ssh' last",
    ] {
        assert_masked_however_often_quoted(script);
    }
}

#[test]
fn a_stored_script_may_have_had_several_lines() {
    for script in [
        "rm a.zip zip -P X a.zip b",
        "ls -l /usr/bin/curl -su me:X h",
        "ls $(which mysql) -pX",
        "find /var/backups/mysql -print",
        "find /var/lib -name mysql -print",
    ] {
        let stored = format!("sh -c '{script}'");
        assert_eq!(shown_command(&stored), stored.replace('X', "***"));
    }
}

/// Another answer would give `php SCRIPT` another key than version 0.2.2 does.
#[test]
fn keys_do_not_depend_on_the_newer_rules() {
    for text in ["cron.php?key=X", "cron.php?a=1&token=X", "ls ?/mysql -pX"] {
        assert!(has_password(text), "{text}");
    }
    for text in ["cron.php?secret_key_base=X", "cron.php?a=1", "/a?/7z -pX"] {
        assert!(!has_password(text), "{text}");
    }
}

#[test]
fn job_ids_do_not_depend_on_the_newer_rules() {
    for (command, for_id) in [
        ("env|SECRET_KEY_BASE=X", "env|SECRET_KEY_BASE=X"),
        ("a|--token-auth|X", "a|--token-auth|X"),
        ("find|/var/mysql|-print", "find|/var/mysql|-p***"),
    ] {
        let words = Vec::from_iter(command.split('|'));
        assert_eq!(masked_by(mask_for_job_id, &words), for_id);
    }
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn masking_takes_time_in_proportion_to_the_command() {
    crate::fuzz::proportion::assert_for_all_shapes(|text| {
        let words = Vec::from_iter(text.split(' ').map(str::to_owned));
        let script = ["sh", "-c", text].map(str::to_owned);
        for command in [&words[..], &script, &script[2..]] {
            mask(command);
            mask_for_job_id(command);
        }
        secrets_in_word(text);
        shown_output(&format!("[{text}"));
    });
}

#[test]
fn a_printed_list_is_read_as_a_command() {
    for line in [
        "Command '['mysqldump', '-pX', 'shop']' returned non-zero exit status 2.",
        "args=('mysql', '-u', 'root', '-pX')",
        "[b'redis-cli', b'-a', b'X', b'save']",
        "[PosixPath('/usr/bin/mysqldump'), '-pX']",
        "['backup', '--password', 'X', '--all']",
        "['curl', '-H', 'Authorization: X', '-u', 'me:X']",
        "['sh', '-c', 'mysqldump -pX shop']",
        "[['tar', 'c'], ['mysql', '-pX']]",
        "spawn('mysql', [ '-pX' ])",
        r#"{"cmd":["sshpass","-p","X","ssh"],"rc":1}"#,
        r#"{"msg": "ran [\"mysql\", \"-pX\"]"}"#,
        "\"cmd\": [\n    \"mysqldump\",\n    \"-pX\"\n]",
        r#"[]string{"mysqldump", "-pX"}"#,
        "cannot run [mysqldump, -pX, shop]: exit 2",
        "exec [mysqldump -pX]",
        "cut off: ['mysqldump', '-pX",
    ] {
        for secret in ["tulip4711", "tu,l]ipé"] {
            let masked = shown_output(&line.replace('X', secret));
            assert_eq!(masked, line.replace('X', "***"));
            assert_eq!(shown_output(&masked), masked);
        }
    }

    let python = r#"['mysqldump', '-pX', "-pit's", '-pa\'b"c', 'shop']"#;
    let masked = r#"['mysqldump', '-p***', "-p***", '-p***', 'shop']"#;
    assert_eq!(shown_output(python), masked);
}

#[test]
fn harmless_lists_have_no_secret() {
    for text in [
        "['find', '/var/lib/mysql', '-print']",
        "['mysql', 'shop'] and then ['ssh', '-p22']",
        "['mysql', '-p$PASSWORD']",
        "missing: ['password', 'token', 'user']",
        "[mysql is down\nssh -p22 web-1",
        "[[]] [''] ('",
    ] {
        let secrets = secrets_in_lists(text, &parts_of_lists(text));
        assert!(secrets.is_empty(), "{text}");
    }
}

#[test]
fn a_list_in_a_command_is_masked_for_display_but_changes_no_key_and_no_checksum() {
    let script = "run(['mysqldump','-pX'])";
    assert_eq!(masked(&["python3", script]), format!("python3|{script}"));

    let stored = format!("python3 {}", shell::quote(script));
    assert!(!has_password(&stored));
    assert_eq!(without_passwords(&stored), stored);
    assert!(shown_command(&stored).contains("-p***"));
}
