# The image of one peer, which serves the page on port 8080. compose.yaml builds and runs it.

# The storage engine needs glibc and libatomic, so Alpine does not work.
FROM node:24-bookworm-slim AS base
# hadolint ignore=DL3008
RUN apt-get update && apt-get install -y --no-install-recommends libatomic1 && rm -rf /var/lib/apt/lists/*
# A new volume gets the owner of its mount point.
RUN install -d -o node -g node -m 700 /data /archive
WORKDIR /app

FROM base AS build
# This includes vendor/, from which actor-mesh is installed.
COPY . .
RUN npm install && npm run build && npm prune --omit=dev

FROM base
COPY --from=build /app .
ENV NODE_ENV=production MESH_DATA_DIR=/data PATH=/app/node_modules/.bin:$PATH
# The user "node", as a number, so that Kubernetes can tell that it is not root.
USER 1000:1000
VOLUME /data
EXPOSE 8080 9464 4001
HEALTHCHECK --interval=10s --timeout=8s --start-period=5m \
  CMD ["node", "-e", "fetch('http://127.0.0.1:9464/servingz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
# With a shell or npm in between, SIGTERM would not reach the peer.
ENTRYPOINT ["mesh", "node", "--actors=mesh.ts", "--page=dist", "--http=0.0.0.0:8080", "--metrics=0.0.0.0:9464"]
