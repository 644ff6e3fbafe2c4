# Print an optspec for argparse to handle cmd's options that are independent of any subcommand.
function __fish_dblock_global_optspecs
    string join \n h/help V/version
end

function __fish_dblock_needs_command
    # Figure out if the current invocation already has a command.
    set -l cmd (commandline -opc)
    set -e cmd[1]
    argparse -s (__fish_dblock_global_optspecs) -- $cmd 2>/dev/null
    or return
    if set -q argv[1]
        # Also print the command, so this can be used to figure out what it is.
        echo $argv[1]
        return 1
    end
    return 0
end

function __fish_dblock_using_subcommand
    set -l cmd (__fish_dblock_needs_command)
    test -z "$cmd"
    and return 1
    contains -- $cmd[1] $argv
end

complete -c dblock -n "__fish_dblock_needs_command" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_needs_command" -s V -l version -d 'Print version'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "run" -d 'Run a command while holding a lock'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "acquire" -d 'Acquire a lock and print its owner id'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "renew" -d 'Extend a lease'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "release" -d 'Release a lease'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "check" -d 'Check whether a lease is still held'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "status" -d 'Show jobs, their problems, and who holds which lock'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "history" -d 'Show past runs of jobs and how they ended'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "hosts" -d 'Show the hosts that start your jobs, and how they differ'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "metrics" -d 'Print metrics for Prometheus'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "force-release" -d 'Stop a job and take its lock away'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "block" -d 'Keep a job from starting, for maintenance'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "unblock" -d 'Let a blocked job start again'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "retire" -d 'Stop expecting runs of a job'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "gc" -d 'Delete expired leases and old history'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "init" -d 'Create the tables, or check existing ones'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "doctor" -d 'Check the server and its configuration for problems'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "config" -d 'Show the configuration'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "completions" -d 'Print a completion script for a shell'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "crontab" -d 'Put each job of a crontab under a lock, or check a crontab'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "alert" -d 'Report what has gone wrong or recovered since the last message'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "resolve" -d 'Say that you have dealt with a job\'s problem'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "rerun" -d 'Run a job of this host\'s crontab now'
complete -c dblock -n "__fish_dblock_needs_command" -f -a "help" -d 'Print this message or the help of the given subcommand(s)'
complete -c dblock -n "__fish_dblock_using_subcommand run" -s k -l key -d 'Lock key: 1 to 255 bytes of UTF-8' -r
complete -c dblock -n "__fish_dblock_using_subcommand run" -s t -l ttl -d 'Length of the lease, 1s to 30d; a bare number is seconds; with --every or --once, or inside another run, the default is 30s to 5m' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -s w -l wait -d 'Wait up to D for a busy key; without D, wait forever' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -s E -l busy-exit -d 'Exit status if the key is busy' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l slots -d 'Allow N holders at once; all users of the key must pass the same N' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l slot-by -d 'With --slots, use only the slot that VALUE hashes to' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l at-least -d 'Keep the key unavailable for at least D after acquiring it, even if the job ends sooner' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l once-per -d 'Skip the job if a run with this option began less than D ago and succeeded' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l lock-delay -d 'If the lease is lost, keep the key unavailable for a further D' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l wake -d 'How to wait for a busy key' -r -f -a "auto\t'Sleep in a queue on the server, if it has one'
poll\t'Check periodically whether the key is free'"
complete -c dblock -n "__fish_dblock_using_subcommand run" -l note -d 'Text to show in \'dblock status\', such as the URL of a CI job' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l every -d 'Run the job once per due time, on whichever host is first; WHEN is five crontab fields in quotes, or an interval' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l tries -d 'With --every, give up after N failed runs per due time; default: 1, so a failed job is not retried' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l success-exit -d 'Exit statuses that count as a success besides 0, such as 1,24' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l kill-after -d 'Time the job gets to exit before it is killed, unless the lease is lost sooner; default: a quarter of the TTL, at most 10s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l kill-mode -d 'Which of the job\'s processes are asked to stop; SIGKILL always goes to all' -r -f -a "all\t'All at once, which is what a shell script needs'
mixed\t'The first process, and the others once that has ended: for a program that stops its own children'"
complete -c dblock -n "__fish_dblock_using_subcommand run" -l timeout -d 'Stop the job if it takes longer than D, and exit with status 124' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l leftovers -d 'What to do with processes left in the job\'s process group when its first process ends' -r -f -a "wait\t'Keep the lock until they end'
kill\t'Terminate them'
leave\t'Release the lock and leave them running'"
complete -c dblock -n "__fish_dblock_using_subcommand run" -l on-busy -d 'Run CMD with /bin/sh if the key is busy, for at most 10s' -r
complete -c dblock -n "__fish_dblock_using_subcommand run" -l on-lost -d 'Run CMD with /bin/sh after the lease was lost or revoked, for at most 10s' -r
complete -c dblock -n "__fish_dblock_using_subcommand run" -l on-failure -d 'Run CMD with /bin/sh after the job has failed or could not be run, for at most 10s' -r
complete -c dblock -n "__fish_dblock_using_subcommand run" -l on-success -d 'Run CMD with /bin/sh after the job has succeeded on this host, for at most 10s' -r
complete -c dblock -n "__fish_dblock_using_subcommand run" -l report -d 'Write a report about the run to FILE, as a JSON object' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand run" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand run" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand run" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand run" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand run" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand run" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand run" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand run" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand run" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand run" -l order -d 'Do not run if a higher N has already started under this key, and exit with status 79' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l grace -d 'With --every, how late the job may be before dblock reports it; default: a quarter of the period, for crontab fields from 1m to 1h' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -l trigger -d 'With --every, whether a person or a scheduler has started this run' -r -f -a "manual\t'A person: say at once why the job does not run, and ignore --tries, --at-most-once and the start deadline set by --wait'
scheduled\t'A scheduler, even in a terminal: print only problems, and obey all limits'"
complete -c dblock -n "__fish_dblock_using_subcommand run" -l after -d 'With --every and crontab fields, start only once the job KEY has succeeded, and on the same host; can be repeated' -r
complete -c dblock -n "__fish_dblock_using_subcommand run" -l prefer -d 'With --every, let these hosts ask for the lock first, in this order; also DBLOCK_PREFER' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand run" -s n -l no-wait -d 'Give up at once if the key is busy; the default except with --once or --service; an error with --every'
complete -c dblock -n "__fish_dblock_using_subcommand run" -l reentrant -d 'If the enclosing job holds the key, run the command under that lease'
complete -c dblock -n "__fish_dblock_using_subcommand run" -l keep-output -d 'If the job fails, keep the last 4 KiB of its output in the history, where other users can read it'
complete -c dblock -n "__fish_dblock_using_subcommand run" -l output-on-failure -d 'Buffer the job\'s output and print it only if the job fails'
complete -c dblock -n "__fish_dblock_using_subcommand run" -l pass-credentials -d 'Keep dblock\'s credentials in the job\'s environment'
complete -c dblock -n "__fish_dblock_using_subcommand run" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand run" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand run" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand run" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand run" -l once -d 'Run the job only if it has never succeeded under this key; other callers wait, and exit with 0 once it has'
complete -c dblock -n "__fish_dblock_using_subcommand run" -l shared -d 'Take a shared lock: other holders with --shared may run at the same time, but no others'
complete -c dblock -n "__fish_dblock_using_subcommand run" -l at-most-once -d 'With --every and crontab fields, never start the job a second time for one due time, even after a crash'
complete -c dblock -n "__fish_dblock_using_subcommand run" -l service -d 'The job should always be running, and is reported if it is down; implies --wait and --leftovers kill'
complete -c dblock -n "__fish_dblock_using_subcommand run" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -s k -l key -d 'Lock key: 1 to 255 bytes of UTF-8' -r
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -s t -l ttl -d 'Length of the lease, 1s to 30d; a bare number is seconds' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -s w -l wait -d 'Wait up to D for a busy key; without D, wait forever' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -s E -l busy-exit -d 'Exit status if the key is busy' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l slots -d 'Allow N holders at once; all users of the key must pass the same N' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l slot-by -d 'With --slots, use only the slot that VALUE hashes to' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l at-least -d 'Keep the key unavailable for at least D after acquiring it, even if the job ends sooner' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l once-per -d 'Skip the job if a run with this option began less than D ago and succeeded' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l lock-delay -d 'If the lease is lost, keep the key unavailable for a further D' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l wake -d 'How to wait for a busy key' -r -f -a "auto\t'Sleep in a queue on the server, if it has one'
poll\t'Check periodically whether the key is free'"
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l note -d 'Text to show in \'dblock status\', such as the URL of a CI job' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l while-pid -d 'Renew the lease in the background until this process ends, and send it SIGTERM if the lease is lost; in a script, $$' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l on-lost -d 'With --while-pid, run CMD with /bin/sh instead of sending SIGTERM, for at most 10s' -r
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -s n -l no-wait -d 'Give up at once if the key is busy; the default'
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l json -d 'Print a JSON object instead of the owner id'
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -l shared -d 'Take a shared lock: other holders with --shared may run at the same time, but no others'
complete -c dblock -n "__fish_dblock_using_subcommand acquire" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand renew" -s k -l key -d 'Same as the KEY argument' -r
complete -c dblock -n "__fish_dblock_using_subcommand renew" -s o -l owner -d 'Owner id, as printed by \'dblock acquire\' and \'dblock status --json\'' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand renew" -s t -l ttl -d 'New length of the lease, counted from now, 1s to 30d; default: its previous length' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand renew" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand renew" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand renew" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand renew" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand renew" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand renew" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand renew" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand renew" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand renew" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand renew" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand renew" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand renew" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand renew" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand renew" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand renew" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand renew" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand renew" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand release" -s k -l key -d 'Same as the KEY argument' -r
complete -c dblock -n "__fish_dblock_using_subcommand release" -s o -l owner -d 'Owner id, as printed by \'dblock acquire\' and \'dblock status --json\'' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand release" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand release" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand release" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand release" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand release" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand release" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand release" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand release" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand release" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand release" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand release" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand release" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand release" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand release" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand release" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand release" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand release" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand check" -s k -l key -d 'Same as the KEY argument' -r
complete -c dblock -n "__fish_dblock_using_subcommand check" -s o -l owner -d 'Owner id; default: the enclosing job\'s owner id' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand check" -l min-left -d 'Fail if less than D of the lease is left' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand check" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand check" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand check" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand check" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand check" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand check" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand check" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand check" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand check" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand check" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand check" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand check" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand check" -l print-sql -d 'If the lease is held, print a SQL statement that fails once the lease is lost'
complete -c dblock -n "__fish_dblock_using_subcommand check" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand check" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand check" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand check" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand check" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand status" -s k -l key -d 'Key to show; may be repeated' -r
complete -c dblock -n "__fish_dblock_using_subcommand status" -l host -d 'Show only what HOST holds, waits for or ran last; its case and domain are optional' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand status" -l max-age -d 'CRITICAL unless a run of each KEY has succeeded in the last D; ignores schedules and later failures' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand status" -l max-skips -d 'WARNING if the last N attempts to acquire a KEY gave up because it was busy' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand status" -l max-held -d 'WARNING if a lease has been held for longer than D; STUCK alone then raises no alarm' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand status" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand status" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand status" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand status" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand status" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand status" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand status" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand status" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand status" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand status" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand status" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand status" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand status" -l match -d 'Select the keys that match; * matches any text, and ? any character; may be repeated' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand status" -l except -d 'Leave out the keys that match, even if --match selects them; may be repeated' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand status" -l expired -d 'Show only expired leases'
complete -c dblock -n "__fish_dblock_using_subcommand status" -l all -d 'List every key and next due time, even if the list does not fit on the screen'
complete -c dblock -n "__fish_dblock_using_subcommand status" -l json -d 'Print a JSON array'
complete -c dblock -n "__fish_dblock_using_subcommand status" -l keys -d 'Print only the keys, one per line; --all adds those that appear only in the history'
complete -c dblock -n "__fish_dblock_using_subcommand status" -l watch -d 'Refresh continuously; on a terminal, Enter shows a key, / filters, q quits'
complete -c dblock -n "__fish_dblock_using_subcommand status" -l check -d 'Print one line for a monitoring system; status 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN'
complete -c dblock -n "__fish_dblock_using_subcommand status" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand status" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand status" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand status" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand status" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand history" -s k -l key -d 'Key to show; may be repeated' -r
complete -c dblock -n "__fish_dblock_using_subcommand history" -l since -d 'Show only leases that ended since WHEN: 7d, monday, 02:00, 2026-12-24' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand history" -l host -d 'Show only leases held by this host, with or without its domain' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand history" -l timeline -d 'Draw a timeline with a lane for each key or host' -r -f -a "key\t'A lane for each key'
host\t'A lane for each host'"
complete -c dblock -n "__fish_dblock_using_subcommand history" -l html -d 'Write an HTML page to FILE, with the timeline, durations and failures' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand history" -l limit -d 'Show only the last N; default: 100, 1000 with --timeline, all with --since, 5000 with --html' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand history" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand history" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand history" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand history" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand history" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand history" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand history" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand history" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand history" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand history" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand history" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand history" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand history" -l failed -d 'Show only leases that ended in failure'
complete -c dblock -n "__fish_dblock_using_subcommand history" -l skips -d 'Show how many attempts gave up because a key was busy, by hour'
complete -c dblock -n "__fish_dblock_using_subcommand history" -l summary -d 'Show a line for each job: runs, failures, durations, and the change against the period before; default period: 7d'
complete -c dblock -n "__fish_dblock_using_subcommand history" -l json -d 'Print JSON'
complete -c dblock -n "__fish_dblock_using_subcommand history" -s f -l follow -d 'Keep printing leases as they end, until Ctrl-C'
complete -c dblock -n "__fish_dblock_using_subcommand history" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand history" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand history" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand history" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand history" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l json -d 'Print a JSON array'
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand hosts" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -s k -l key -d 'Key to show; may be repeated' -r
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l output -d 'Write to FILE, replaced atomically, for the node exporter\'s textfile collector' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand metrics" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -s k -l key -d 'Same as the KEY argument' -r
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l slot -d 'Release only this slot' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -s o -l owner -d 'Release only the lease of this owner, never a newer one; \'dblock status --json\' shows the id' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l host -d 'Release only locks held by HOST, as named in \'dblock status\'; without KEY, all of them' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l reason -d 'Reason, shown to the holder and to anyone who requests the key' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l now -d 'Free the lock at once, even though the old job may still be running'
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -s y -l yes -d 'Do not ask for confirmation'
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand force-release" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand block" -l wait -d 'Then wait until no job holds the keys any more; after D, exit with 75, and keep the block unless there is a command' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand block" -s k -l key -d 'Same as the KEY argument' -r
complete -c dblock -n "__fish_dblock_using_subcommand block" -l for -d 'End the block after D; default: when \'dblock unblock\' is run, or 2h into a command' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand block" -l reason -d 'Reason, shown to anyone who requests the key' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand block" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand block" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand block" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand block" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand block" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand block" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand block" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand block" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand block" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand block" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand block" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand block" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand block" -l match -d 'Instead of KEY, all known keys that match; * matches any text, and ? any character; may be repeated' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand block" -l except -d 'Leave out the keys that match, even if --match selects them; may be repeated' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand block" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand block" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand block" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand block" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand block" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -s k -l key -d 'Same as the KEY argument' -r
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l match -d 'Instead of KEY, all known keys that match; * matches any text, and ? any character; may be repeated' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l except -d 'Leave out the keys that match, even if --match selects them; may be repeated' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand unblock" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand retire" -s k -l key -d 'Same as the KEY argument' -r
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l host -d 'Forget this host instead of a job; with KEY, only as a host of that job' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand retire" -s y -l yes -d 'Has no effect: this command never prompts'
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand retire" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand retire" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand retire" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand retire" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l keep -d 'How long to keep the history, such as 30d or forever; default: history-keep, or two years' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand gc" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand gc" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand gc" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand gc" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand init" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand init" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand init" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand init" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand init" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand init" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand init" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand init" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand init" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand init" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand init" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand init" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand init" -l print-sql -d 'Print the SQL statements and the minimal grants instead of running them'
complete -c dblock -n "__fish_dblock_using_subcommand init" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand init" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand init" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand init" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand init" -l trim-history -d 'Let runs delete history older than history-keep, as they do in a new store'
complete -c dblock -n "__fish_dblock_using_subcommand init" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -s t -l ttl -d 'TTL of your jobs, to check whether the server is fast enough for it' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l json -d 'Print a JSON array'
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand doctor" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand config; and not __fish_seen_subcommand_from show help" -s h -l help -d 'Print help'
complete -c dblock -n "__fish_dblock_using_subcommand config; and not __fish_seen_subcommand_from show help" -f -a "show" -d 'Show the effective settings and their sources'
complete -c dblock -n "__fish_dblock_using_subcommand config; and not __fish_seen_subcommand_from show help" -f -a "help" -d 'Print this message or the help of the given subcommand(s)'
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -s k -l key -d 'Show the settings for this key' -r
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l json -d 'Print a JSON array'
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from show" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from help" -f -a "show" -d 'Show the effective settings and their sources'
complete -c dblock -n "__fish_dblock_using_subcommand config; and __fish_seen_subcommand_from help" -f -a "help" -d 'Print this message or the help of the given subcommand(s)'
complete -c dblock -n "__fish_dblock_using_subcommand completions" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l prefix -d 'Begin each new key with this, so that two groups of hosts can share a store' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l format -d 'Kind of crontab; default: detected from its location and contents' -r -f -a "user\t'A user\'s crontab, for Debian\'s cron or cronie'
system\t'With a user before each command, as in /etc/cron.d'
busybox\t'A user\'s crontab, for the crond of busybox, as on Alpine'"
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l install -d 'Convert the crontab in place: ask about each job, save a backup, and make the store expect the jobs'
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -s y -l yes -d 'With --install, accept the suggestion for each job without asking; adds no alerts or other extras'
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l check -d 'Print the mistakes, and exit with 1 if there are any; also warn about suspicious lines'
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l strict -d 'With --check, treat warnings as mistakes'
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l undo -d 'Remove dblock from the converted lines'
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l declare -d 'Also tell the store to expect the jobs, so that a job that never starts is reported'
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand crontab" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l command -d 'Give the message to this shell command instead: as text on standard input, and as JSON in $DBLOCK_JSON_FILE' -r
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l match -d 'Select the keys that match; * matches any text, and ? any character; may be repeated' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l except -d 'Leave out the keys that match, even if --match selects them; may be repeated' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l name -d 'Name of the recipient, which gets each message once; default: the command, or MAILTO, or the user' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand alert" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand alert" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand alert" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand alert" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -s k -l key -d 'Same as the KEY argument' -r
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l reason -d 'What you have done about it, for the history' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l url -d 'Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE, redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l config -d 'Read this configuration file instead of the default ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l defaults-file -d 'Read MySQL options from this file only' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l defaults-extra-file -d 'Read this option file after the system-wide ones' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l defaults-group-suffix -d 'Also read option groups with this suffix, such as [clientTEXT]' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l ssl-mode -d 'TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and PostgreSQL' -r -f -a "disabled\t'No TLS'
preferred\t'TLS if the server offers it'
required\t'TLS, without checking the server\'s identity'
verify-ca\t'TLS, with a server certificate issued by the CA'
verify-identity\t'Like verify-ca, and the certificate must match the host in the URL'
verify-password\t'TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)'"
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l ssl-ca -d 'CA certificate to verify the server with' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l ssl-cert -d 'Client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l ssl-key -d 'Private key of the client certificate' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l server-public-key-path -d 'Public key of the server, to encrypt the password if there is no TLS' -r -F
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l connect-timeout -d 'Time limit for connecting, logging in and getting an answer, such as the grant of a lock; default: 5s' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l log-format -d 'Format of the messages on standard error' -r -f -a "text\t'Plain text'
json\t'One JSON object per line'"
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l match -d 'Instead of KEY, all known keys that match; * matches any text, and ? any character; may be repeated' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l except -d 'Leave out the keys that match, even if --match selects them; may be repeated' -r -f
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -s y -l yes -d 'With --match, do not ask for confirmation'
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l local -d 'Use a per-user SQLite file, which locks only among your own processes on this host'
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -l no-defaults -d 'Do not read MySQL option files'
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -s q -l quiet -d 'Do not report a busy key or a successful check'
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -s v -l verbose -d 'Print progress messages'
complete -c dblock -n "__fish_dblock_using_subcommand resolve" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand rerun" -s k -l key -d 'Same as the KEY argument' -r
complete -c dblock -n "__fish_dblock_using_subcommand rerun" -l dry-run -d 'Show the crontab entry, but don\'t run it'
complete -c dblock -n "__fish_dblock_using_subcommand rerun" -l force -d 'Run the job even if it has already succeeded for its due time, unless it has --at-most-once'
complete -c dblock -n "__fish_dblock_using_subcommand rerun" -l despite-at-most-once -d 'Start a job with --at-most-once again after a run that has failed or was interrupted'
complete -c dblock -n "__fish_dblock_using_subcommand rerun" -s y -l yes -d 'Don\'t ask before a run for an earlier day, or one that may repeat a new --at-most-once job'
complete -c dblock -n "__fish_dblock_using_subcommand rerun" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "run" -d 'Run a command while holding a lock'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "acquire" -d 'Acquire a lock and print its owner id'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "renew" -d 'Extend a lease'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "release" -d 'Release a lease'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "check" -d 'Check whether a lease is still held'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "status" -d 'Show jobs, their problems, and who holds which lock'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "history" -d 'Show past runs of jobs and how they ended'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "hosts" -d 'Show the hosts that start your jobs, and how they differ'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "metrics" -d 'Print metrics for Prometheus'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "force-release" -d 'Stop a job and take its lock away'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "block" -d 'Keep a job from starting, for maintenance'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "unblock" -d 'Let a blocked job start again'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "retire" -d 'Stop expecting runs of a job'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "gc" -d 'Delete expired leases and old history'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "init" -d 'Create the tables, or check existing ones'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "doctor" -d 'Check the server and its configuration for problems'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "config" -d 'Show the configuration'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "completions" -d 'Print a completion script for a shell'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "crontab" -d 'Put each job of a crontab under a lock, or check a crontab'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "alert" -d 'Report what has gone wrong or recovered since the last message'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "resolve" -d 'Say that you have dealt with a job\'s problem'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "rerun" -d 'Run a job of this host\'s crontab now'
complete -c dblock -n "__fish_dblock_using_subcommand help; and not __fish_seen_subcommand_from run acquire renew release check status history hosts metrics force-release block unblock retire gc init doctor config completions crontab alert resolve rerun help" -f -a "help" -d 'Print this message or the help of the given subcommand(s)'
complete -c dblock -n "__fish_dblock_using_subcommand help; and __fish_seen_subcommand_from config" -f -a "show" -d 'Show the effective settings and their sources'

# Completes keys from the store.
function __fish_dblock_keys
    timeout 1 dblock status --keys --all 2>/dev/null
end
complete -c dblock -n "not __fish_dblock_needs_command" -s k -l key -x -a "(__fish_dblock_keys)"
for command in status history metrics force-release block unblock rerun resolve retire check renew release
    complete -c dblock -n "__fish_dblock_using_subcommand $command" -f -a "(__fish_dblock_keys)"
end
