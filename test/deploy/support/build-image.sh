#!/usr/bin/env bash
# Usage: build-image.sh buildah|docker DIRECTORY [COMMIT]
#
# Builds the unmodified Dockerfile, and saves the image cairn:checkout as DIRECTORY/checkout.tar. It also
# writes the image's files to DIRECTORY/root and its settings to DIRECTORY/config.json. Run it as root, so
# that the files keep their owners.
#
# With COMMIT, it builds that commit instead, and only saves the image cairn:COMMIT as DIRECTORY/COMMIT.tar.
#
# Docker pulls the base image. Buildah needs no image registry, because it gets a substitute: the same
# Debian release from debootstrap, with the same major version of Node.js from conda-forge.
set -euo pipefail
builder=$1 tag=${3:-checkout}
mkdir -p "$2"
work=$(cd "$2" && pwd)
cd "$(dirname "$0")/../../.."

build_with_docker() {
  docker build --tag "cairn:$tag" .
  docker save --output "$work/$tag.tar" "cairn:$tag"
}

unpack_with_docker() {
  container=$(docker create "cairn:$tag")
  docker export "$container" | tar -C "$work/root" -x --numeric-owner
  docker rm "$container"
  docker image inspect --format '{{json .Config}}' "cairn:$tag" >"$work/config.json"
}

buildah() { command buildah --root "$work/storage" --runroot "$work/run" "$@"; }

create_base_image() {
  local certificates=/etc/ssl/certs/ca-certificates.crt
  IFS=:- read -r _ version release _ <<<"$1"
  # An earlier release can have another base image.
  rm -rf "$work/base" "$work/node"
  debootstrap --variant=minbase "$release" "$work/base"
  micromamba create --yes --quiet --prefix "$work/node" --override-channels --channel conda-forge \
    "nodejs=${version%%.*}"
  cp -a "$work"/node/{bin,lib} "$work/base/usr/local"
  # npm must trust the same registry mirrors as this machine.
  install -D -m 644 $certificates "$work/base$certificates"
  chroot "$work/base" useradd --uid 1000 --create-home node
  container=$(buildah from scratch)
  buildah add --quiet "$container" "$work/base" /
  buildah config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    --env npm_config_cafile=$certificates "$container"
  buildah commit --quiet --rm --format docker "$container" "docker.io/library/$1"
}

build_with_buildah() {
  base=$(sed -n 's/^ARG NODE_IMAGE=//p' Dockerfile)
  buildah inspect --type image "$base" >/dev/null 2>&1 || create_base_image "$base"
  buildah build --isolation chroot --pull-never --format docker --tag "cairn:$tag" .
  buildah push --quiet "cairn:$tag" "docker-archive:$work/$tag.tar:docker.io/library/cairn:$tag"
}

unpack_with_buildah() {
  container=$(buildah from --pull-never "cairn:$tag")
  cp -a "$(buildah mount "$container")/." "$work/root"
  buildah rm "$container"
  buildah inspect --type image "cairn:$tag" |
    node -p 'JSON.stringify(JSON.parse(fs.readFileSync(0)).Docker.config)' >"$work/config.json"
}

rm -rf "$work/$tag.tar" "$work/context"
if [ "$tag" = checkout ]; then
  "build_with_$builder"
  rm -rf "$work/root"
  mkdir "$work/root"
  "unpack_with_$builder"
else
  mkdir "$work/context"
  git archive "$tag" | tar -C "$work/context" -x
  cd "$work/context"
  "build_with_$builder"
fi
