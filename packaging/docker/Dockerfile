# A node image built from the Debian package. Run "npm run package:deb packaging/docker" first.
FROM debian:bookworm-slim

COPY fsched_*.deb /tmp/
# hadolint ignore=DL3008
RUN apt-get update \
  && apt-get install --yes --no-install-recommends /tmp/fsched_*.deb ca-certificates iproute2 nftables npm python3 python3-pip restic rsync valgrind \
  && rm -rf /var/lib/apt/lists/* /tmp/fsched_*.deb

# The API listens beyond loopback, so the node needs FSCHED_TLS_CERT and FSCHED_TLS_KEY, FSCHED_TRUSTED_PROXY, or
# FSCHED_ALLOW_PLAIN_HTTP=on as in compose.yaml.
ENV FSCHED_CONFIG=/etc/fsched/config.json \
  FSCHED_LISTEN=/ip4/0.0.0.0/tcp/8300 \
  FSCHED_REST=0.0.0.0:8200
VOLUME /var/lib/fsched
EXPOSE 8200 8300
HEALTHCHECK --interval=10s --timeout=3s --start-period=10s \
  CMD ["/usr/lib/fsched/bin/node", "-e", "fetch('http://127.0.0.1:8200/livez').then((answer) => process.exit(answer.ok ? 0 : 1))"]
# The node waits for its runs before it exits, but "docker stop" kills it after 10 s by default.
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/bin/fsched"]
CMD ["start"]
