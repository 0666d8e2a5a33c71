# A node in a container, of the Debian package: "npm run package:deb packaging/docker" puts it here first.
FROM debian:bookworm-slim

COPY fsched_*.deb /tmp/
# hadolint ignore=DL3008
RUN apt-get update \
  && apt-get install --yes --no-install-recommends /tmp/fsched_*.deb ca-certificates npm python3 python3-pip valgrind \
  && rm -rf /var/lib/apt/lists/* /tmp/fsched_*.deb

ENV FSCHED_CONFIG=/etc/fsched/config.json \
  FSCHED_LISTEN=/ip4/0.0.0.0/tcp/8300 \
  FSCHED_REST=0.0.0.0:8200
VOLUME /var/lib/fsched
EXPOSE 8200 8300
HEALTHCHECK --interval=10s --timeout=3s --start-period=10s \
  CMD ["/usr/lib/fsched/bin/node", "-e", "fetch('http://127.0.0.1:8200/livez').then((answer) => process.exit(answer.ok ? 0 : 1))"]
# It waits for its runs before it ends; "docker stop" kills after 10 s unless told otherwise.
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/bin/fsched"]
CMD ["start"]
