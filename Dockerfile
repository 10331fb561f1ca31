# kvorum as an image in the place of etcd's: its programs in /usr/local/bin, any user, no
# capabilities, a read-only root; only the data directory is written.
#
#   docker build -t registry.example.com/etcd:3.7.1-0 .
#   docker buildx build --platform linux/amd64,linux/arm64 -t registry.example.com/etcd:3.7.1-0 --push .

ARG NODE_VERSION=26

# Built on each target platform: the build keeps V8's compiled code, which fits only one processor.
FROM node:${NODE_VERSION}-bookworm-slim AS build
WORKDIR /kvorum
COPY package.json package-lock.json ./
# No dependency needs its install script: LevelDB comes built for both platforms.
RUN npm ci --ignore-scripts
COPY tsconfig.json ./
COPY scripts ./scripts
COPY bin ./bin
COPY proto ./proto
COPY src ./src
COPY ui ./ui
# The commit, for `etcd --version`: the context has no .git.
ARG REVISION
RUN KVORUM_COMMIT="${REVISION}" npm run build && npm prune --omit=dev --ignore-scripts
# The programs start Node by its full path, so they run with any PATH or none.
RUN sed -i -e '1s|/usr/bin/env node|/usr/local/bin/node|' \
      -e 's|exec node |exec /usr/local/bin/node |g' bin/etcd bin/etcdctl bin/etcdutl bin/kvorum
# What only developers and other platforms need stays behind; licences come along.
RUN find dist node_modules -type f ! -iname 'licen[cs]e*' \
      \( -name '*.ts' -o -name '*.map' -o -name '*.md' -o -name '.tsbuildinfo' \) -delete \
    && cd node_modules/classic-level \
    && rm -rf deps binding.cc binding.gyp \
    && find prebuilds -mindepth 1 -maxdepth 1 \
      ! -name "linux-$(node --print process.arch)" -exec rm -r {} +
# The one library that newer Nodes need and a slim Debian lacks.
RUN mkdir /libraries \
    && for library in $(ldd /usr/local/bin/node | awk '/libatomic/ { print $3 }'); do \
      cp --dereference "$library" /libraries; \
    done

# Node alone, without npm and what else its image has.
FROM debian:bookworm-slim
COPY --from=build /libraries /usr/lib/
COPY --from=build /usr/local/bin/node /usr/local/bin/
COPY --from=build /kvorum/package.json /usr/local/lib/kvorum/
COPY --from=build /kvorum/bin /usr/local/lib/kvorum/bin
COPY --from=build /kvorum/dist /usr/local/lib/kvorum/dist
COPY --from=build /kvorum/proto /usr/local/lib/kvorum/proto
COPY --from=build /kvorum/node_modules /usr/local/lib/kvorum/node_modules
RUN for program in etcd etcdctl etcdutl kvorum; do \
      ln -s "../lib/kvorum/bin/$program" "/usr/local/bin/$program"; \
    done \
    && mkdir -p /var/lib/etcd /var/log/etcd /var/etcd \
    && chmod 0777 /var/lib/etcd /var/log/etcd /var/etcd
ARG VERSION=0.7.0
# The commit, and the address of the repository.
ARG REVISION
ARG SOURCE
LABEL org.opencontainers.image.title="kvorum" \
      org.opencontainers.image.description="An etcd-v3-compatible key-value server" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}" \
      org.opencontainers.image.source="${SOURCE}"
# malloc keeps less free memory. The member sets these itself only with node:ffi, and too late for V8's threads.
ENV MALLOC_ARENA_MAX="1" MALLOC_MMAP_THRESHOLD_="4194304" MALLOC_TRIM_THRESHOLD_="8388608"
WORKDIR /var/lib/etcd
EXPOSE 2379 2380
CMD ["/usr/local/bin/etcd"]
