# Three database nodes on one machine, to try things out:
#   cluster certs certs --cluster shop --nodes db-0,db-1,db-2 --clients web --hosts localhost,127.0.0.1
#   openssl rand -hex 32 > certs/sql.token
#   sudo chown 1000 certs/authority.crt certs/gossip.key certs/sql.token certs/db-*   # the nodes run as user 1000
#   docker compose up
# libSQL clients connect to https://localhost:8080, 8081 and 8082, and ClusterClient to 127.0.0.1:7950, 7951 and 7952.
# Health probes and metrics are at 7960, 7961 and 7962.
x-node: &node
  image: db:1 # built from deploy/Dockerfile
  stop_grace_period: 30s
x-settings: &settings
  CLUSTER_NAME: shop
  CLUSTER_BIND: ':7946'
  CLUSTER_TRANSPORT_BIND: ':7947'
  CLUSTER_ADMIN_BIND: ':7948'
  CLUSTER_SQL_BIND: ':8080'
  CLUSTER_SQL_TOKEN_FILE: /certs/sql.token
  CLUSTER_JOIN: db-0:7946,db-1:7946,db-2:7946
  CLUSTER_VOTERS_EXPECT: 3
  CLUSTER_TLS_CA: /certs/authority.crt
  CLUSTER_TLS_CERT: /certs/node.crt
  CLUSTER_TLS_KEY: /certs/node.key
  CLUSTER_SQL_TLS_CERT: /certs/node.crt
  CLUSTER_SQL_TLS_KEY: /certs/node.key
  CLUSTER_GOSSIP_KEYS_FILE: /certs/gossip.key
  # `docker compose down` stops all at once: none has to wait for the others.
  CLUSTER_LEAVE_QUORUM_WAIT_MS: 0
# A node gets only its own key. With authority.key, it could issue a certificate for any node or client.
services:
  db-0:
    <<: *node
    environment: { <<: *settings, CLUSTER_NODE_ID: db-0 }
    volumes:
      - ./certs/authority.crt:/certs/authority.crt:ro
      - ./certs/gossip.key:/certs/gossip.key:ro
      - ./certs/sql.token:/certs/sql.token:ro
      - ./certs/db-0.crt:/certs/node.crt:ro
      - ./certs/db-0.key:/certs/node.key:ro
      - db-0:/data
    ports: ['127.0.0.1:8080:8080', '127.0.0.1:7950:7947', '127.0.0.1:7960:7948']
  db-1:
    <<: *node
    environment: { <<: *settings, CLUSTER_NODE_ID: db-1 }
    volumes:
      - ./certs/authority.crt:/certs/authority.crt:ro
      - ./certs/gossip.key:/certs/gossip.key:ro
      - ./certs/sql.token:/certs/sql.token:ro
      - ./certs/db-1.crt:/certs/node.crt:ro
      - ./certs/db-1.key:/certs/node.key:ro
      - db-1:/data
    ports: ['127.0.0.1:8081:8080', '127.0.0.1:7951:7947', '127.0.0.1:7961:7948']
  db-2:
    <<: *node
    environment: { <<: *settings, CLUSTER_NODE_ID: db-2 }
    volumes:
      - ./certs/authority.crt:/certs/authority.crt:ro
      - ./certs/gossip.key:/certs/gossip.key:ro
      - ./certs/sql.token:/certs/sql.token:ro
      - ./certs/db-2.crt:/certs/node.crt:ro
      - ./certs/db-2.key:/certs/node.key:ro
      - db-2:/data
    ports: ['127.0.0.1:8082:8080', '127.0.0.1:7952:7947', '127.0.0.1:7962:7948']
volumes: { db-0: {}, db-1: {}, db-2: {} }
