# A peer with your actors. Build it in your app's folder (docs/operating/production.md).
# The storage engine needs glibc and libatomic, so Alpine does not work.
FROM node:24-bookworm-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends binutils busybox libatomic1

WORKDIR /app
COPY package.json package-lock.json actor-mesh-*.tgz ./
RUN npm ci --omit=dev
# The addons have binaries for many platforms, which are two thirds of node_modules.
RUN find node_modules -path '*/prebuilds/*' -prune ! -name "linux*$(node -p process.arch)*" -exec rm -r {} +

# The image gets Node, the libraries that it and the addons load, and BusyBox for "sh", "cat" and "kubectl cp".
WORKDIR /image
RUN mkdir -p usr/bin etc && ln -s usr/bin bin \
  && strip -o usr/bin/node /usr/local/bin/node \
  && cp /bin/busybox usr/bin/ \
  && for tool in $(busybox --list | grep -vx busybox); do ln -s busybox "usr/bin/$tool"; done \
  && find usr/bin/node usr/bin/busybox /app -type f \( -path 'usr/*' -o -name '*.node' \) -exec ldd {} + \
    | awk '/\(0x/ && $(NF - 1) ~ /^\/(usr\/)?lib/ { print $(NF - 1) }' | sort -u | xargs cp --parents -L -t . \
  && grep -E '^(root|node):' /etc/passwd > etc/passwd \
  && install -d -m 1777 tmp \
  && install -d -o 1000 -g 1000 -m 700 data

COPY . /app
RUN rm -f /app/actor-mesh-*.tgz

FROM scratch
COPY --from=build /image /
COPY --from=build /app /app
WORKDIR /app
ENV PATH=/app/node_modules/.bin:/usr/bin MESH_DATA_DIR=/data
# The user "node", as a number, so that Kubernetes can tell that it is not root.
USER 1000:1000
VOLUME /data
EXPOSE 4001 9464
# No shell and no npx in between: SIGTERM has to reach the peer.
ENTRYPOINT ["mesh"]
