#!/usr/bin/env bash
# Usage: build-image.sh buildah|docker DIRECTORY
#
# Builds the unmodified Dockerfile, and writes the image's files to DIRECTORY/root and its settings to
# DIRECTORY/config.json. Run it as root, so that the files keep their owners.
#
# Docker pulls the base image. Buildah needs no image registry, because it gets a substitute: the same
# Debian release from debootstrap, with the same major version of Node.js from conda-forge.
set -euo pipefail
builder=$1
mkdir -p "$2"
work=$(cd "$2" && pwd)
cd "$(dirname "$0")/../../.."

build_with_docker() {
  docker build --iidfile "$work/id" .
  container=$(docker create "$(cat "$work/id")")
  docker export "$container" | tar -C "$work/root" -x --numeric-owner
  docker rm "$container"
  docker image inspect --format '{{json .Config}}' "$(cat "$work/id")" >"$work/config.json"
}

buildah() { command buildah --root "$work/storage" --runroot "$work/run" "$@"; }

create_base_image() {
  local certificates=/etc/ssl/certs/ca-certificates.crt
  IFS=:- read -r _ version release _ <<<"$1"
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
  buildah build --isolation chroot --pull-never --format docker --tag cairn:local .
  container=$(buildah from --pull-never cairn:local)
  cp -a "$(buildah mount "$container")/." "$work/root"
  buildah rm "$container"
  buildah inspect --type image cairn:local |
    node -p 'JSON.stringify(JSON.parse(fs.readFileSync(0)).Docker.config)' >"$work/config.json"
}

rm -rf "$work/root" "$work/config.json"
mkdir "$work/root"
"build_with_$builder"
