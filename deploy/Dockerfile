# syntax=docker/dockerfile:1
# Builds an image that contains only Debian's slim base, libatomic and the corvo executable. Run this in a checkout:
#
#   docker build -f deploy/Dockerfile -t corvo .
#   docker run --rm -p 127.0.0.1:8080:8080 -v corvo:/data -e CORVO_ADMIN_PASSWORD=... corvo
#
# The image is for the architecture of the machine that builds it, x64 or ARM64, unless you pass --platform.
# Without a password or an API key, the server accepts requests only from inside its own container.
# Arguments replace the default command: docker run corvo server --data-dir /data --log-level debug
FROM node:26.15.1-bookworm AS build
WORKDIR /app
COPY . .
RUN npm run pack -- --only executable --platform "linux-$(node -p process.arch)" --to /packages

FROM debian:bookworm-slim
# Debian removes the old version of a package with each update, so a pinned one would break the build.
# hadolint ignore=DL3008
RUN apt-get update && apt-get install --yes --no-install-recommends libatomic1 && rm -r /var/lib/apt/lists/*
COPY --from=build /packages/corvo /usr/local/bin/
COPY --from=build /packages/corvo-LICENSES.txt /packages/corvo-sbom.cdx.json /usr/share/doc/corvo/
# The first start unpacks the executable's files. Doing that now lets any user run it on a read-only file system.
ENV CORVO_CACHE_DIR=/usr/local/lib/corvo
RUN corvo version \
 && chmod -R a+rX "$CORVO_CACHE_DIR" \
 && ln -s corvo /usr/local/bin/codeq \
 && install -d -o 10001 -g 10001 /data
USER 10001:10001
VOLUME /data
EXPOSE 8080
# The image has no curl, so bash sends the request. With TLS, the server's response to plain HTTP shows that it is alive.
HEALTHCHECK --interval=10s --timeout=3s --start-period=30s \
  CMD ["bash", "-c", "bind=${CORVO_HEALTH_BIND:-${CORVO_BIND:-:8080}}; host=${bind%:*}; host=${host//[][]}; \
    exec 3<>/dev/tcp/${host:-127.0.0.1}/${bind##*:} \
    && env printf 'GET /livez HTTP/1.1\\r\\nHost: localhost\\r\\nConnection: close\\r\\n\\r\\n' >&3 \
    && grep -qE '^HTTP/1.1 200|This port uses HTTPS' <&3"]
ENTRYPOINT ["corvo"]
CMD ["server", "--data-dir", "/data"]
