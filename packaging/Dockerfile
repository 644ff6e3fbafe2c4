# An image with only the static binary, to copy from:
#
#   COPY --from=dblock /usr/bin/dblock /usr/bin/
#
# The release workflow publishes it. To build it yourself, run packaging/build first. For other
# machines, replace x86_64 with the output of uname -m:
#
#   docker build -t dblock -f packaging/Dockerfile target/static/x86_64-unknown-linux-musl/dist
#
# The CA certificates and the time zones are built in. Times are in UTC unless TZ is set.
FROM scratch
COPY dblock /usr/bin/dblock
ENTRYPOINT ["/usr/bin/dblock"]
