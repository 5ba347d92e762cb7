# syntax=docker/dockerfile:1
# Builds and runs one node from a checkout:
#
#   docker build -f deploy/Dockerfile -t corvo .
#   docker run --rm -p 127.0.0.1:8080:8080 -v corvo:/data -e CORVO_ADMIN_PASSWORD=... corvo
#
# A server without a credential serves its own container only. Arguments replace the defaults: docker run corvo server --data-dir /data --log-level debug
FROM node:24.24.0-bookworm AS build
WORKDIR /app
COPY . .
RUN npm run build \
 && npm prune --omit=dev --no-audit --no-fund \
 && rm -rf node_modules/.cache

FROM node:24.24.0-bookworm-slim
COPY --from=build /app /app
RUN ln -s /app/packages/cli/bin/corvo.mjs /usr/local/bin/corvo \
 && install -d -o 10001 -g 10001 /data
USER 10001:10001
VOLUME /data
EXPOSE 8080
HEALTHCHECK --interval=10s --timeout=3s --start-period=30s \
  CMD ["node", "-e", "fetch('http://127.0.0.1:8080/livez').then((answer) => process.exit(answer.ok ? 0 : 1), () => process.exit(1))"]
ENTRYPOINT ["corvo"]
CMD ["server", "--data-dir", "/data"]
