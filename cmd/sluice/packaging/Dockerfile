# From the root of the repository: docker build -f cmd/sluice/packaging/Dockerfile -t sluice .
FROM --platform=$BUILDPLATFORM golang:1.26 AS build
ARG TARGETARCH
ARG OUT=/out
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/cache \
    export GOCACHE="${GOCACHE:-/cache}" && mkdir -p "$OUT/rootfs" && \
    go -C cmd/sluice/packaging/release run . -platforms "linux/$TARGETARCH" -rootfs "$OUT/rootfs.tar" && \
    tar -xpf "$OUT/rootfs.tar" -C "$OUT/rootfs"

FROM scratch
COPY --from=build /out/rootfs/ /
LABEL org.opencontainers.image.title=Sluice org.opencontainers.image.licenses=Apache-2.0
USER 65532:65532
ENV PATH=/usr/bin XDG_DATA_HOME=/var/lib SLUICE_DEV_HOST=0.0.0.0
EXPOSE 8080/tcp 9092/tcp
VOLUME /var/lib/sluice
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=5m0s CMD ["/usr/bin/sluice", "healthcheck"]
ENTRYPOINT ["/usr/bin/sluice"]
CMD ["serve", "/etc/sluice/server.properties"]
