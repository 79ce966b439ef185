# From the root of the repository: docker build --file cluster/deploy/Dockerfile --tag quarkparsec .

FROM python:3.14-slim-bookworm AS system
# etcd keeps the log of several masters, curl asks for the health, and tini collects orphaned processes.
RUN apt-get update \
    && apt-get install --yes --no-install-recommends \
        ca-certificates curl etcd-client etcd-server tini \
    && rm -r /var/lib/apt/lists/*

FROM system AS build
COPY . /source
RUN python3 -m venv /opt/quarkparsec \
    && /opt/quarkparsec/bin/pip install --no-cache-dir --constraint /source/scripts/constraints.txt '/source[backup]'

FROM system
RUN useradd --uid 10001 --user-group --home-dir /var/lib/quarkparsec quarkparsec \
    && install --directory --owner quarkparsec --group quarkparsec --mode 700 /var/lib/quarkparsec
COPY --from=build /opt/quarkparsec /opt/quarkparsec
# A published port doesn't reach the container's loopback address, so even a development chain listens on all.
# The admin port stays on loopback.
ENV PATH=/opt/quarkparsec/bin:$PATH QUARKPARSEC_HOST=0.0.0.0 QUARKPARSEC_OPEN_DEV=1
USER 10001
WORKDIR /var/lib/quarkparsec
VOLUME /var/lib/quarkparsec
EXPOSE 8545
# The port speaks either HTTP or TLS, and its certificate needn't name this address.
HEALTHCHECK --interval=10s --timeout=10s --start-period=60s \
    CMD for scheme in http https; do curl -sS --fail-with-body --insecure --noproxy '*' $scheme://127.0.0.1:8545/health && exit 0; done; exit 1
ENTRYPOINT ["tini", "--", "quarkparsec"]
