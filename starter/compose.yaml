# The app on one machine: docker compose up --detach --build --wait
# These settings go into the file .env, which the app gets as its environment, too:
#
#   ADDRESS=0.0.0.0        where the machine serves port 8080. By default, only the machine itself can connect
#   PROXIES=1              how many proxies are in front of the app (visitor.ts)
#   ARCHIVE_DIR=/mnt/disk  a folder of user 1000 for the archive. The default, a volume, is lost with the machine
#   MESH_ARCHIVE=s3://…    a bucket instead, with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
#
# node_modules/actor-mesh/docs/operating/production.md explains them.
services:
  app:
    build: .
    ports:
      - ${ADDRESS:-127.0.0.1}:8080:8080
    env_file:
      - { path: .env, required: false }
    environment:
      MESH_ARCHIVE: ${MESH_ARCHIVE-/archive/mesh}
    volumes:
      - data:/data
      - ${ARCHIVE_DIR:-archive}:/archive
    restart: unless-stopped
    # A peer takes up to 31 s for its requests, and 34 s to leave. The last one waits up to 15 s for its archive.
    stop_grace_period: 90s
    # A worker whose heap is full aborts, and would write all its memory into a core dump each time.
    ulimits: { core: 0 }
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]

  # Runs a command with the code of this folder, beside the running app:
  #
  #   docker compose run --rm --build mesh dash --port 8081
  #   docker compose run --rm --build mesh check mesh.ts
  mesh:
    build: .
    profiles: [commands]
    entrypoint: [mesh]
    # The dashboard listens only on loopback, which a published port would not reach.
    network_mode: host
    env_file:
      - { path: .env, required: false }
    environment:
      # "mesh check" and "mesh restore -" need room for a backup.
      TMPDIR: /data
    volumes:
      - data:/data
    healthcheck: { disable: true }
    init: true
    read_only: true
    cap_drop: [ALL]

volumes:
  data:
  archive:
