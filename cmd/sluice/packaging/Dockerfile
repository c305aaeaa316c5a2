# From the root of the repository:
#
#   docker build -f cmd/sluice/packaging/Dockerfile -t sluice .
#   docker build -f cmd/sluice/packaging/Dockerfile -t sluice-dev --target dev .
#
# BuildKit sets BUILDPLATFORM and TARGETARCH. The defaults are for the older builder, which builds for its own machine.
FROM --platform=${BUILDPLATFORM:-linux} golang:1.27 AS build
ARG TARGETARCH
ARG OUT=/out
WORKDIR /src
COPY go.mod go.sum ./
COPY cmd/sluice/packaging/release/go.* cmd/sluice/packaging/release/
RUN go mod download && go -C cmd/sluice/packaging/release mod download
COPY . .
RUN mkdir -p "$OUT/rootfs" && \
    go -C cmd/sluice/packaging/release run . -platforms "linux/${TARGETARCH:-$(go env GOARCH)}" -rootfs "$OUT/rootfs.tar" && \
    tar -xpf "$OUT/rootfs.tar" -C "$OUT/rootfs"

FROM build AS build-dev
ARG TARGETARCH
ARG OUT=/out-dev
RUN mkdir -p "$OUT/rootfs" && \
    go -C cmd/sluice/packaging/release run . -platforms "linux/${TARGETARCH:-$(go env GOARCH)}" -rootfs "$OUT/rootfs.tar" -dev && \
    tar -xpf "$OUT/rootfs.tar" -C "$OUT/rootfs"

FROM scratch AS dev
COPY --from=build-dev /out-dev/rootfs/ /
LABEL org.opencontainers.image.title="Sluice for development"
USER 65532:65532
ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/opt/kafka/bin:/opt/bitnami/kafka/bin XDG_DATA_HOME=/var/lib SLUICE_DEV_HOST=0.0.0.0 KAFKA_HOME=/opt/kafka BASH_ENV=/usr/share/sluice/signals
EXPOSE 8080/tcp 9092/tcp
VOLUME /var/lib/sluice
STOPSIGNAL SIGTERM
WORKDIR /home/appuser
ENTRYPOINT ["/usr/share/sluice/main"]
CMD ["serve", "/etc/sluice/server.properties"]

# The last stage is the default.
FROM scratch AS production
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
