# Three nodes on this machine: https://localhost:8443, :8444 and :8445. `make docker-up` starts them and prints how to use them.
# They die together with the machine. Where data matters every node has one of its own: docs/guide/deploy.md.
name: predastore

x-node: &node
  image: predastore
  pull_policy: never # `keys` builds it
  depends_on:
    keys:
      condition: service_completed_successfully
  environment:
    PREDASTORE_ENCRYPTION_KEY_FILE: /keys/encryption.key
  restart: unless-stopped
  # Its NATS server takes long to stop where there is much metadata; s3d ends one that hangs.
  stop_grace_period: 1h
  read_only: true
  tmpfs: /tmp
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  ulimits:
    nofile: 65536
  healthcheck:
    test:
      - CMD
      - node
      - -e
      - "fetch('http://127.0.0.1:8080/-/readyz').then((answer) => process.exit(answer.ok ? 0 : 1))"
    start_period: 1h
    interval: 10s
    timeout: 10s

services:
  # Makes the encryption key and the secret of the access key `admin`, once.
  keys:
    image: predastore
    pull_policy: build
    build: .
    network_mode: none
    working_dir: /etc/predastore
    entrypoint: [sh, -euc]
    command:
      - |
        umask 077
        test -e encryption.key || predastore keygen encryption.key
        test -e admin.secret || { head -c 30 /dev/urandom | base64 > new && mv new admin.secret; }
    volumes: ['keys:/etc/predastore']

  node1:
    <<: *node
    command: [--node, '1']
    ports: ['127.0.0.1:8443:8443']
    volumes:
      ['./config/compose.toml:/etc/predastore/cluster.toml:ro', 'keys:/keys:ro', 'data1:/var/lib/predastore']

  node2:
    <<: *node
    command: [--node, '2']
    ports: ['127.0.0.1:8444:8443']
    volumes:
      ['./config/compose.toml:/etc/predastore/cluster.toml:ro', 'keys:/keys:ro', 'data2:/var/lib/predastore']

  node3:
    <<: *node
    command: [--node, '3']
    ports: ['127.0.0.1:8445:8443']
    volumes:
      ['./config/compose.toml:/etc/predastore/cluster.toml:ro', 'keys:/keys:ro', 'data3:/var/lib/predastore']

volumes:
  keys:
  data1:
  data2:
  data3:
