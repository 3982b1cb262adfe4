# The `cluster` command in a container. Build it in a folder that holds what `pnpm release` has written:
#   docker build --file deploy/Dockerfile --tag db:1 release
FROM node:24-slim
WORKDIR /app
COPY cluster-manager-*.tgz ./
RUN npm install --omit=dev --ignore-scripts ./cluster-manager-*.tgz && rm *.tgz
# A new volume gets the owner that its folder has in the image.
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
