# Three members with mutual TLS on one machine. Build the image in a clone with `docker build -t kvorum .`, or set
# KVORUM_IMAGE. Then copy this file into an empty directory, and run there:
#
#   kvorum certs create m1=m1 m2=m2 m3=m3 --client root
#   docker compose up -d
#   export ETCDCTL_ENDPOINTS=https://127.0.0.1:2379,https://127.0.0.1:22379,https://127.0.0.1:32379
#   export ETCDCTL_CACERT=certs/root/ca.crt ETCDCTL_CERT=certs/root/tls.crt ETCDCTL_KEY=certs/root/tls.key
#   kvorum status --cluster
#
# `kvorum certs renew` needs no restart. The members advertise their ports on this machine. Other containers use
# https://m1:2379, https://m2:2379 and https://m3:2379, and must not sync their endpoints from the member list.

x-member: &member
  image: ${KVORUM_IMAGE:-kvorum}
  restart: unless-stopped
  read_only: true
  security_opt: ["no-new-privileges:true"]
  # The image runs as root. It needs one capability, to read a key that only your user may read.
  cap_drop: [ALL]
  cap_add: [DAC_OVERRIDE]
  environment:
    ETCD_DATA_DIR: /var/lib/etcd/data
    ETCD_INITIAL_CLUSTER: m1=https://m1:2380,m2=https://m2:2380,m3=https://m3:2380
    ETCD_LISTEN_CLIENT_URLS: https://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: https://0.0.0.0:2380
    ETCD_AUTO_COMPACTION_RETENTION: 24h
    ETCD_CERT_FILE: /etc/kvorum/tls/tls.crt
    ETCD_KEY_FILE: /etc/kvorum/tls/tls.key
    ETCD_TRUSTED_CA_FILE: /etc/kvorum/tls/ca.crt
    ETCD_CLIENT_CERT_AUTH: "true"
    ETCD_PEER_CERT_FILE: /etc/kvorum/tls/tls.crt
    ETCD_PEER_KEY_FILE: /etc/kvorum/tls/tls.key
    ETCD_PEER_TRUSTED_CA_FILE: /etc/kvorum/tls/ca.crt
    ETCD_PEER_CLIENT_CERT_AUTH: "true"
    ETCD_PEER_CERT_ALLOWED_CN: kvorum-member
  healthcheck:
    test:
      - CMD
      - etcdctl
      - --endpoints=https://127.0.0.1:2379
      - --cacert=/etc/kvorum/tls/ca.crt
      - --cert=/etc/kvorum/tls/tls.crt
      - --key=/etc/kvorum/tls/tls.key
      - endpoint
      - health
    interval: 10s

# Each member mounts only its own directory of certificates, so the CA's key stays outside. `z` is for SELinux.
services:
  m1:
    <<: *member
    command: etcd --name=m1 --initial-advertise-peer-urls=https://m1:2380 --advertise-client-urls=https://127.0.0.1:2379
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["m1:/var/lib/etcd", "./certs/m1:/etc/kvorum/tls:ro,z"]
  m2:
    <<: *member
    command: etcd --name=m2 --initial-advertise-peer-urls=https://m2:2380 --advertise-client-urls=https://127.0.0.1:22379
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["m2:/var/lib/etcd", "./certs/m2:/etc/kvorum/tls:ro,z"]
  m3:
    <<: *member
    command: etcd --name=m3 --initial-advertise-peer-urls=https://m3:2380 --advertise-client-urls=https://127.0.0.1:32379
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["m3:/var/lib/etcd", "./certs/m3:/etc/kvorum/tls:ro,z"]

volumes:
  m1:
  m2:
  m3:
