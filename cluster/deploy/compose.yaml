# A chain on one machine, at http://127.0.0.1:8545. Other services in this file reach it at http://node:8545.
name: quarkparsec

services:
  node:
    build:
      context: ../..
      dockerfile: cluster/deploy/Dockerfile
    command: [--http.vhosts, node]
    ports:
      - 127.0.0.1:${QUARKPARSEC_PORT:-8545}:8545 # without the address, Docker would bypass the firewall
    volumes:
      - chain:/var/lib/quarkparsec
    restart: unless-stopped
    stop_grace_period: 60s # longer than the launcher waits for its processes
    read_only: true
    tmpfs: [/tmp] # Docker mounts it noexec, so the node unpacks its pairing library in the volume
    cap_drop: [ALL]
    security_opt: [no-new-privileges]

volumes:
  chain:
