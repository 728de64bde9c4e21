# A peer with your actors. Build it in your app's folder (docs/production.md).
# The storage engine needs glibc and libatomic, so Alpine does not work.
FROM node:24-bookworm-slim
RUN apt-get update \
  && apt-get install -y --no-install-recommends libatomic1 \
  && rm -rf /var/lib/apt/lists/* \
  && install -d -o node -g node -m 700 /data

WORKDIR /app
COPY package.json package-lock.json actor-mesh-*.tgz ./
RUN npm ci --omit=dev && npm cache clean --force
COPY . .

ENV PATH=/app/node_modules/.bin:$PATH MESH_DATA_DIR=/data
# The user "node", as a number, so that Kubernetes can tell that it is not root.
USER 1000:1000
VOLUME /data
EXPOSE 4001 9464
# No shell and no npx in between: SIGTERM has to reach the peer.
ENTRYPOINT ["mesh"]
