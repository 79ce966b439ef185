# One host's part of a chain on three hosts. Each runs this file with its own ADDRESS: see docs/how-to/three-hosts.md.
name: quarkparsec-host

x-container: &container
  build:
    context: ../..
    dockerfile: cluster/deploy/Dockerfile
  network_mode: host # the processes listen at the addresses by which the other hosts know them
  environment: &environment
    QUARKPARSEC_OPEN_DEV: "0" # the host's network has no published ports that would protect a development chain
  volumes:
    - chain:/var/lib/quarkparsec
  restart: unless-stopped
  stop_grace_period: 60s # longer than the launcher waits for its processes
  read_only: true
  tmpfs: [/tmp] # Docker mounts it noexec, so the node unpacks its pairing library in the volume
  cap_drop: [ALL]
  security_opt: [no-new-privileges]

services:
  node:
    <<: *container
    command: [run-host, --etcd, --bundle, cluster.tgz] # it keeps that file in the volume up to date
    healthcheck:
      test: for scheme in http https; do curl -sS --fail-with-body --insecure --noproxy '*' $$scheme://${ADDRESS:?set it to this host's address}:8545/health && exit 0; done; exit 1

  # Runs any command beside the data directory: docker compose run --rm tools COMMAND
  tools:
    <<: *container
    profiles: [tools]
    entrypoint: [tini, --]
    restart: "no"
    logging:
      driver: none # secrets pass through its output
    healthcheck:
      disable: true
    environment:
      <<: *environment # a merge is shallow, so this mapping replaces the one above
      ETCDCTL_ENDPOINTS: ${ADDRESS}:2379
      ETCDCTL_CACERT: data/etcd/cert.pem
      ETCDCTL_CERT: data/etcd/cert.pem
      ETCDCTL_KEY: data/etcd/key.pem

volumes:
  chain:
