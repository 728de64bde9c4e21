# The image of one peer, which serves the page on port 8080. compose.yaml builds and runs it.

# The storage engine needs glibc and libatomic, so Alpine does not work.
FROM node:26-trixie-slim AS base
# hadolint ignore=DL3008
RUN apt-get update && apt-get install -y --no-install-recommends libatomic1 tini && apt-get clean && rm -rf /var/lib/apt/lists/*
# A new volume gets the owner of its mount point.
RUN install -d -o node -g node -m 700 /data /archive
WORKDIR /app

# This stage gets none of the app's code, so an edit installs nothing again. Copy here what else your installation reads.
FROM base AS packages
COPY package*.json .npmrc* ./
COPY vendor vendor
RUN npm install

FROM packages AS production-packages
# --omit=dev would keep Vite, because it is also an optional peer of actor-mesh.
RUN npm pkg delete devDependencies && npm prune
# Native packages bring binaries for every system, and for the runtime Bare. The image needs those for its own processor.
RUN find node_modules -regextype posix-extended -regex '.*/prebuilds/(android|darwin|ios|linux|win32)-.*' \
  \( ! -path "*/prebuilds/linux-*$(node -p process.arch)*" -o -name '*musl*' -o -name '*.bare' \) -prune -exec rm -r {} +

FROM packages AS build
COPY . .
RUN npm run build && rm -rf node_modules vendor/*.tgz .npmrc

FROM base
COPY --from=production-packages /app/node_modules node_modules
COPY --from=build /app .
ENV NODE_ENV=production MESH_DATA_DIR=/data PATH=/app/node_modules/.bin:$PATH
# The user "node", as a number, so that Kubernetes can tell that it is not root.
USER 1000:1000
VOLUME /data
EXPOSE 8080 9464 4001
HEALTHCHECK --interval=10s --timeout=8s --start-period=5m \
  CMD ["node", "-e", "fetch('http://127.0.0.1:9464/servingz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
# When a worker ends, its child processes pass to process 1. Node would keep them as zombies, and tini collects them.
# tini passes SIGTERM on to the peer. With a shell or npm in between, the signal would not arrive.
ENTRYPOINT ["tini", "-s", "--", "mesh", "node", "--actors=mesh.ts", "--page=dist", "--http=0.0.0.0:8080", "--metrics=0.0.0.0:9464"]
