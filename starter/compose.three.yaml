# Adds to compose.yaml what each of three machines needs. All get the same file mesh.secret, and this .env:
#
#   COMPOSE_FILE=compose.yaml:compose.three.yaml
#   PEER_1=10.0.0.1
#   PEER_2=10.0.0.2
#   PEER_3=10.0.0.3
#   ADDRESS=10.0.0.1       the machine's own one, in a private network
#   PROXIES=1
#   MESH_ARCHIVE=s3://…    or /archive/mesh with a network share in ARCHIVE_DIR, or empty for no archive
services:
  app:
    # These follow the ENTRYPOINT of the Dockerfile.
    command:
      - --name=${ADDRESS:?give the private address of this machine in .env}
      - --listen=0.0.0.0:4001
      - --announce=${ADDRESS}:4001
      - --join=${PEER_1:?give the addresses of all three machines in .env}:4001
      - --join=${PEER_2:?give the addresses of all three machines in .env}:4001
      - --join=${PEER_3:?give the addresses of all three machines in .env}:4001
      - --expect=3
      - --secret-file=/run/secrets/mesh
    ports:
      - ${ADDRESS}:4001:4001
      - ${ADDRESS}:9464:9464
    environment:
      MESH_ARCHIVE: ${MESH_ARCHIVE?give a place that all three machines share in .env, or leave it empty for no archive}
    secrets: [mesh]
    # /readyz says that any one other machine may stop now. So when "up --wait" has ended, the next machine can be updated.
    healthcheck:
      test:
        [CMD, node, -e, "fetch('http://127.0.0.1:9464/readyz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
      interval: 10s
      timeout: 8s
      start_period: 5m

secrets:
  # The file keeps its owner and its mode in the container: user 1000, and 600.
  mesh: { file: ./mesh.secret }
