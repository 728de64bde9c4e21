# Three peers on one machine (docs/operating/production.md). They found their mesh together at the first "up".
x-peer: &peer
  image: my-mesh
  command:
    - node
    - --actors=actors.js
    - --listen=0.0.0.0:4001
    - --join=peers:4001
    - --expect=3
    - --secret-file=/run/secrets/mesh
    - --metrics=0.0.0.0:9464
  networks:
    default:
      aliases: [peers]
  secrets: [mesh]
  restart: unless-stopped
  # A peer hands its actors over and closes within 9 seconds.
  stop_grace_period: 15s
  # Healthy: any one other peer may be ended. "up --wait" waits for that.
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:9464/readyz').then((r) => process.exit(r.ok ? 0 : 1))"]
    interval: 10s
    start_period: 1m
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]

services:
  mesh-1: { <<: *peer, hostname: mesh-1, volumes: ["data-1:/data"] }
  mesh-2: { <<: *peer, hostname: mesh-2, volumes: ["data-2:/data"] }
  mesh-3: { <<: *peer, hostname: mesh-3, volumes: ["data-3:/data"] }

volumes: { data-1: {}, data-2: {}, data-3: {} }

secrets:
  # The file keeps its owner and mode in the container: user 1000, mode 600.
  mesh: { file: ./mesh.secret }
