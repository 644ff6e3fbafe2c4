//! No source of settings weakens TLS, or gives a password to a server or a job that it is not for.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use tempfile::TempDir;

use super::settings::{Settings, credential_variables};
use super::sources::Sources;
use crate::cli::StoreArgs;
use crate::store::Field;

/// No test connects to these.
const POSTGRES: &str = "postgres://jobs@db.a.test/ops";
const MYSQL: &str = "mysql://jobs@db.a.test/ops";

type Variables<'a> = &'a [(&'a str, &'a str)];

/// A home directory, whose files take the place of this machine's. `$DIR` stands for its path.
struct Home(TempDir);

impl Home {
    fn new() -> Self {
        let home = Self(tempfile::tempdir().expect("a directory"));
        let authority = rcgen::generate_simple_self_signed([]).expect("a certificate");
        home.write("ca.pem", &authority.cert.pem());
        home.write("config.toml", "");
        home.write("my.cnf", "");
        home
    }

    fn expand(&self, text: &str) -> String {
        text.replace("$DIR", &self.0.path().to_string_lossy())
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().expect("a directory")).expect("a directory");
        fs::write(path, self.expand(text)).expect("a file");
        self.set_mode(name, 0o600);
    }

    fn set_mode(&self, name: &str, mode: u32) {
        fs::set_permissions(self.0.path().join(name), fs::Permissions::from_mode(mode))
            .expect("a file");
    }

    fn sources(&self, url: &str, variables: Variables<'_>) -> Sources {
        let args = StoreArgs {
            config: Some(self.0.path().join("config.toml")),
            defaults_file: Some(self.0.path().join("my.cnf")),
            ..StoreArgs::default()
        };
        let variables = [("HOME", "$DIR"), ("DBLOCK_URL", url)]
            .iter()
            .chain(variables)
            .map(|&(name, value)| (name, self.expand(value).into()))
            .collect();
        Sources::with_variables(&args, variables)
    }

    #[track_caller]
    fn settings(&self, url: &str, variables: Variables<'_>) -> Settings {
        self.sources(url, variables)
            .settings()
            .expect("settings")
            .expect("a store")
    }

    #[track_caller]
    fn assert_refused(&self, url: &str, variables: Variables<'_>, reason: &str) {
        let error = self.sources(url, variables).settings().expect_err(reason);
        assert!(error.to_string().contains(reason), "{error}");
    }
}

/// Returns the password for the next login.
fn next_password(settings: &Settings) -> Result<String, String> {
    let source = settings
        .address
        .fields
        .login_source
        .as_ref()
        .expect("a source");
    let fields = (source.read)(None).map_err(|error| error.to_string())?;
    Ok(fields.get(Field::Password).expect("a password").to_owned())
}

#[test]
fn a_pgpass_is_ignored_unless_it_is_a_private_file() {
    let home = Home::new();
    home.write(".pgpass", "*:*:*:*:s3cret");

    for (mode, is_used) in [
        (0o600, true),
        (0o640, false),
        (0o620, false),
        (0o604, false),
        (0o602, false),
    ] {
        home.set_mode(".pgpass", mode);
        let settings = home.settings(POSTGRES, &[]);
        assert_eq!(
            settings.address.fields.passwords.0.contains("s3cret"),
            is_used,
            "{mode:o}"
        );
        assert_eq!(
            settings.warnings.concat().contains("chmod 600"),
            !is_used,
            "{mode:o}"
        );
    }

    let warnings = home.settings(POSTGRES, &[("PGPASSFILE", "$DIR")]).warnings;
    assert!(
        warnings.concat().contains("not a regular file"),
        "{warnings:?}"
    );
}

#[test]
fn a_line_of_a_pgpass_is_only_for_its_own_host_port_database_and_user() {
    let passwords = crate::store::Passwords("db:5432:ops:jobs:s3cret".into());
    let own = ["db", "5432", "ops", "jobs"];
    assert_eq!(passwords.find(own).as_deref(), Some("s3cret"));

    for place in 0..own.len() {
        let mut other = own;
        other[place] = "other";
        assert_eq!(passwords.find(other), None, "{other:?}");
    }
}

#[test]
fn the_colons_of_an_address_in_a_pgpass_need_no_escapes() {
    for host in ["::1", r"\:\:1"] {
        let passwords = crate::store::Passwords(format!("{host}:5432:ops:jobs:s3cret"));
        let find = |host| passwords.find([host, "5432", "ops", "jobs"]);
        assert_eq!(find("::1").as_deref(), Some("s3cret"), "{host}");
        assert_eq!(find("::12"), None, "{host}");
        assert_eq!(find("::"), None, "{host}");
    }
}

#[test]
fn pgpassword_is_either_for_the_store_or_for_the_job() {
    for (variable, is_for_store) in [
        (("PGHOST", "db.a.test"), true),
        (("PGHOST", "other.a.test"), false),
        (("PGUSER", "jobs"), true),
        (("PGUSER", "other"), false),
    ] {
        let settings = Home::new().settings(POSTGRES, &[("PGPASSWORD", "s3cret"), variable]);
        let hidden_from_job = credential_variables(Some(&settings));

        assert_eq!(
            settings.address.fields.has(Field::Password),
            is_for_store,
            "{variable:?}"
        );
        assert_eq!(
            hidden_from_job.contains(&"PGPASSWORD"),
            is_for_store,
            "{variable:?}"
        );
    }
}

#[test]
fn the_own_variables_are_hidden_from_a_job_wherever_the_password_comes_from() {
    for (url, source) in [
        (MYSQL, "DBLOCK_PASSWORD"),
        (MYSQL, "MYSQL_PWD"),
        (POSTGRES, "PGPASSWORD"),
    ] {
        let settings = Home::new().settings(url, &[(source, "s3cret")]);
        let hidden = credential_variables(Some(&settings));
        for name in [
            "DBLOCK_URL",
            "DBLOCK_PASSWORD",
            "DBLOCK_PASSWORD_FILE",
            "DBLOCK_PASSWORD_COMMAND",
        ] {
            assert!(hidden.contains(&name), "{name} with {source}");
        }
    }
}

#[test]
fn the_password_of_one_kind_of_client_goes_to_no_other_store() {
    let home = Home::new();
    home.write("my.cnf", "[client]\npassword=of-mysql\n");

    for (url, expected) in [
        (MYSQL, Some("of-mysql")),
        (POSTGRES, Some("of-postgres")),
        ("redis://db.a.test", None),
        ("etcd://db.a.test", None),
        ("zookeeper://db.a.test", None),
    ] {
        let settings = home.settings(url, &[("PGPASSWORD", "of-postgres")]);
        assert_eq!(
            settings.address.fields.get(Field::Password),
            expected,
            "{url}"
        );
    }
}

#[test]
fn the_variables_of_libpq_that_restrict_a_login_apply() {
    for (name, value, field) in [
        ("PGSSLMODE", "verify-full", Field::SslMode),
        ("PGREQUIRESSL", "1", Field::SslMode),
        ("PGSSLROOTCERT", "$DIR/ca.pem", Field::SslCa),
        ("PGSSLCRL", "$DIR/ca.pem", Field::SslCrl),
        ("PGSSLCRLDIR", "$DIR", Field::SslCrlpath),
        (
            "PGSSLMINPROTOCOLVERSION",
            "TLSv1.3",
            Field::SslMinProtocolVersion,
        ),
        ("PGREQUIREAUTH", "md5", Field::RequireAuth),
        ("PGREQUIREPEER", "postgres", Field::Requirepeer),
        ("PGCHANNELBINDING", "require", Field::ChannelBinding),
    ] {
        let settings = Home::new().settings(POSTGRES, &[(name, value)]);
        assert!(settings.address.fields.has(field), "{name}");
    }
}

#[test]
fn a_variable_of_libpq_that_cannot_be_obeyed_is_an_error() {
    let home = Home::new();
    for name in ["PGGSSENCMODE", "PGSSLCERTMODE"] {
        home.settings(POSTGRES, &[(name, "disable")]);
        home.assert_refused(POSTGRES, &[(name, "require")], name);
    }
    for name in ["PGSERVICE", "PGHOSTADDR"] {
        home.settings(POSTGRES, &[(name, "other")]);
        home.assert_refused("postgres://jobs@/ops", &[(name, "other")], name);
    }
}

#[test]
fn no_variable_of_libpq_weakens_the_mode_that_an_authority_implies() {
    let url = format!("{POSTGRES}?sslrootcert=$DIR/ca.pem");
    for variable in [("PGSSLMODE", "disable"), ("PGREQUIRESSL", "1")] {
        let settings = Home::new().settings(&url, &[variable]);
        assert_eq!(
            settings.address.fields.get(Field::SslMode),
            None,
            "{variable:?}"
        );
    }
}

#[test]
fn a_missing_authority_is_ignored_only_in_a_variable_and_without_verification() {
    let home = Home::new();
    let missing = ("PGSSLROOTCERT", "$DIR/missing");

    home.settings(POSTGRES, &[missing]);
    home.assert_refused(
        POSTGRES,
        &[missing, ("PGSSLMODE", "verify-full")],
        "cannot read",
    );
    home.assert_refused(
        &format!("{POSTGRES}?sslrootcert=$DIR/missing"),
        &[],
        "cannot read",
    );
}

#[test]
fn the_authority_and_the_revocation_list_in_the_directory_of_libpq_are_read() {
    for (name, parameters, reason) in [
        (
            ".postgresql/root.crt",
            "sslmode=require",
            "ssl-ca (default)",
        ),
        (
            ".postgresql/root.crl",
            "sslrootcert=$DIR/ca.pem",
            "ssl-crl (default)",
        ),
    ] {
        let home = Home::new();
        let url = format!("{POSTGRES}?{parameters}");
        home.settings(&url, &[]);

        home.write(name, "damaged");
        home.assert_refused(&url, &[], reason);
    }
}

#[test]
fn the_settings_of_tls_in_a_file_apply() {
    for (file, heading, name, value) in [
        ("config.toml", "", "ssl-mode", "required"),
        ("config.toml", "", "ssl-ca", "$DIR/ca.pem"),
        ("config.toml", "", "ssl-crl", "$DIR/crl.pem"),
        ("my.cnf", "[client]", "ssl-mode", "required"),
        ("my.cnf", "[client]", "ssl-ca", "$DIR/ca.pem"),
        ("my.cnf", "[client]", "ssl-crl", "$DIR/crl.pem"),
        ("my.cnf", "[client]", "ssl-fp", "00"),
        ("my.cnf", "[client]", "tls-version", "TLSv1.3"),
    ] {
        let home = Home::new();
        home.write(file, &format!("{heading}\n{name} = '{value}'\n"));

        let field = Field::all()
            .find(|field| field.name() == name)
            .expect("a setting");
        let settings = home.settings(MYSQL, &[]);
        assert!(settings.address.fields.has(field), "{name} in {file}");
    }
}

#[test]
fn a_new_password_is_used_only_while_the_settings_name_the_same_server() {
    let home = Home::new();
    home.write("config.toml", "url = 'postgres://jobs:old@db.a.test:1/ops'");
    let settings = home.settings("", &[]);

    let refused = Err(
        "the settings now point to a different server, so dblock did not use that server's \
             password here"
            .to_owned(),
    );
    for (server, expected) in [
        ("db.a.test:1", Ok("new".to_owned())),
        ("other.a.test:1", refused.clone()),
        ("db.a.test:2", refused),
    ] {
        home.write(
            "config.toml",
            &format!("url = 'postgres://jobs:new@{server}/ops'"),
        );
        assert_eq!(next_password(&settings), expected, "{server}");
    }
}

#[test]
fn whichever_file_has_the_password_is_the_one_whose_mode_is_checked() {
    for (name, text, url, variables) in [
        (
            "config.toml",
            "url = 'mysql://jobs:s3cret@db.a.test/ops'",
            "",
            &[][..],
        ),
        ("config.toml", "password = 's3cret'", MYSQL, &[]),
        ("my.cnf", "[client]\npassword=s3cret", MYSQL, &[]),
        (
            "password",
            "s3cret",
            MYSQL,
            &[("DBLOCK_PASSWORD_FILE", "$DIR/password")],
        ),
    ] {
        let home = Home::new();
        home.write(name, text);
        let checked = home.settings(url, variables).merged.password_file;
        assert_eq!(checked, Some(home.0.path().join(name)), "{text}");
    }
}

/// Its checksum is part of the names of files that other users can list.
#[test]
fn the_choice_of_a_store_has_no_password() {
    let choice = Home::new()
        .sources("mysql://jobs:s3cret@db.a.test/ops", &[])
        .store_choice()
        .to_string();
    assert!(
        choice.contains("db.a.test") && !choice.contains("s3cret"),
        "{choice}"
    );
}

#[test]
fn a_password_file_is_opened_only_if_no_stronger_source_has_the_password() {
    let home = Home::new();
    home.write("config.toml", "password-file = '$DIR/missing'");
    home.write("own", "from-file");
    let missing = ("DBLOCK_PASSWORD_FILE", "$DIR/missing");
    let with_password = MYSQL.replace('@', ":from-url@");

    for (url, variables, password) in [
        (&*with_password, &[][..], "from-url"),
        (&with_password, &[missing], "from-url"),
        (
            MYSQL,
            &[("DBLOCK_PASSWORD", "from-variable"), missing],
            "from-variable",
        ),
        (MYSQL, &[("DBLOCK_PASSWORD_FILE", "$DIR/own")], "from-file"),
        (
            POSTGRES,
            &[("DBLOCK_PASSWORD_COMMAND", "echo from-command")],
            "from-command",
        ),
    ] {
        let settings = home.settings(url, variables);
        assert_eq!(next_password(&settings).as_deref(), Ok(password));
    }

    let unreadable = "cannot read the password from";
    home.write("my.cnf", "[client]\npassword=weaker");
    for (url, variable) in [
        (MYSQL, ("DBLOCK_PASSWORD", "")),
        (MYSQL, ("MYSQL_PWD", "weaker")),
        (POSTGRES, ("PGPASSWORD", "weaker")),
    ] {
        home.assert_refused(url, &[variable], unreadable);
    }
    home.assert_refused(
        MYSQL,
        &[missing, ("DBLOCK_PASSWORD_COMMAND", "echo weaker")],
        unreadable,
    );

    home.write(
        "config.toml",
        "password-file = '$DIR/own'\npassword = 'other'",
    );
    home.assert_refused(&with_password, &[], "has both");
}

#[test]
fn the_password_of_a_file_is_only_for_the_kind_of_store_in_its_url() {
    let home = Home::new();
    home.write("password", "s3cret");
    let redis = "redis://db.a.test";

    for setting in [
        "password = 's3cret'",
        "password-file = '$DIR/password'",
        "password-command = 'echo s3cret'",
    ] {
        for (in_file, used, is_sent) in [
            (Some(MYSQL), "mariadb://other.a.test/ops", true),
            (Some(MYSQL), redis, false),
            (Some(MYSQL), POSTGRES, false),
            (Some("host=db.a.test dbname=ops"), POSTGRES, true),
            (Some("valkeys://other.a.test?invalid"), redis, true),
            (Some("sqlite:/locks.db"), MYSQL, false),
            (Some("nonsense"), redis, false),
            (None, redis, true),
        ] {
            let url = in_file
                .map(|url| format!("url = '{url}'"))
                .unwrap_or_default();
            home.write("config.toml", &format!("{url}\n{setting}"));

            let settings = home.settings(used, &[]);
            let case = format!("{setting}, {url}, {used}");
            assert_eq!(
                settings.address.fields.has(Field::Password),
                is_sent,
                "{case}"
            );
            assert!(is_sent || settings.password_command.is_none(), "{case}");
        }
    }
}

#[test]
fn a_withheld_url_matches_the_same_store_however_it_is_written() {
    let home = Home::new();
    for (withheld, in_file, is_same) in [
        (
            MYSQL,
            "mariadb://other:pw@DB.a.test:3306/ops?ssl-mode=required",
            true,
        ),
        ("mysql://a,b/ops", "mysql://b,a/ops", true),
        ("redis://a/0", "redis://a?settle=30s", true),
        (MYSQL, "mysql://jobs@db.a.test/other", false),
        (MYSQL, "mysql://jobs@db.a.test:3307/ops", false),
        (MYSQL, "postgres://jobs@db.a.test:3306/ops", false),
        ("redis://a/1", "redis://a", false),
    ] {
        home.write("config.toml", &format!("url = '{in_file}'"));
        let (name, value) = home
            .sources(withheld, &[])
            .withheld_url_variable(&home.settings(withheld, &[]))
            .expect("a variable");

        let inner = home.sources("", &[(name, &value)]);
        let verdict = inner.check_fallback_store(&home.settings("", &[]));
        assert_eq!(verdict.is_ok(), is_same, "{withheld}, {in_file}");
    }
}
