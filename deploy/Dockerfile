# The `cluster` command in a container. Build it in a directory that holds what `pnpm tarballs` has written:
#   docker build --file deploy/Dockerfile --tag db:1 release
# The lockfile pins every dependency. To pin Node too, add `--build-arg NODE_IMAGE=node:26-slim@sha256:<digest>`.
ARG NODE_IMAGE=node:26-slim
FROM $NODE_IMAGE AS install
WORKDIR /app
COPY image/package.json image/package-lock.json cluster-manager-*.tgz ./
# The lab, the simulator and their compilers are left out.
RUN npm ci --ignore-scripts --no-audit --no-fund \
  && mkdir -p node_modules/@cluster/manager node_modules/.bin \
  && tar -xzf cluster-manager-*.tgz -C node_modules/@cluster/manager --strip-components=1 \
    --exclude=package/packages/lab --exclude=package/packages/sim \
  && ln -s ../@cluster/manager/packages/cli/dist/node/main.js node_modules/.bin/cluster \
  && chmod +x node_modules/.bin/cluster

FROM $NODE_IMAGE
WORKDIR /app
COPY --from=install /app/node_modules node_modules
# A new volume gets the owner that its directory has in the image.
RUN install --directory --owner node --group node /data
USER node
# For `docker exec` and `kubectl exec`: `cluster status`.
ENV CLUSTER_DATA_DIR=/data PATH=/app/node_modules/.bin:$PATH
# Without it, glibc keeps the large buffers that a burst of requests has freed.
ENV MALLOC_MMAP_THRESHOLD_=262144
EXPOSE 7946/udp 7946 7947 7948 8080
# node itself is the first process: npm and npx do not pass signals on.
ENTRYPOINT ["node", "--max-old-space-size-percentage=50", "node_modules/@cluster/manager/packages/cli/dist/node/main.js"]
CMD ["node"]
