# Builds the operator's image from source: docker build --tag fencedlock .
# With --build-arg PROFILE=fast the binary is not optimised, which is enough to try it. hack/Containerfile packs a binary that is built already.
FROM docker.io/library/rust:1.100.1-bookworm AS build
WORKDIR /source
COPY . .
ARG PROFILE=release
RUN --mount=type=cache,target=/usr/local/cargo/registry,sharing=locked --mount=type=cache,target=/source/target,sharing=locked \
    program=$(FENCEDLOCK_PROFILE="$PROFILE" hack/build/program.sh) && cp "$program" /fencedlock

FROM scratch
LABEL org.opencontainers.image.title=fencedlock org.opencontainers.image.licenses=Apache-2.0
COPY --from=build /fencedlock /fencedlock
USER 65532:65532
ENTRYPOINT ["/fencedlock"]
