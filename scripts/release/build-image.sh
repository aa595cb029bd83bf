# build-image.sh WORK NAME ARCHIVE OPTION...
# Builds deploy/docker/Dockerfile of the current folder with these options of Buildah, and writes an archive for `docker load`.
# Buildah runs in mount and PID namespaces of its own, and keeps its images in memory at WORK, so the machine stays as it is.
set -euo pipefail
if [ $$ -ne 1 ]; then exec unshare --mount --pid --fork --kill-child --mount-proc bash "$0" "$@"; fi
work=$1
name=$2
archive=$3
shift 3

mkdir "$work"
mount -t tmpfs -o mode=755 tmpfs "$work"
export TMPDIR=$work
buildah() { command buildah --root "$work/root" --runroot "$work/run" --storage-driver overlay "$@"; }

cache=$(npm config get cache)
mkdir -p "$cache"
buildah build --isolation chroot --volume "$cache:/root/.npm" --tag "$name" --file deploy/docker/Dockerfile "$@" .
buildah push --quiet "$name" "docker-archive:$work/image.tar:$name"
gzip --no-name <"$work/image.tar" >"$archive"
