# build-image.sh NODE FOLDER IMAGE [base]
# Builds deploy/docker/Dockerfile as it is, and writes the result to the folder IMAGE. Tests reach no public registry, so the
# base image is a stand-in with the same name: a minimal system from this machine's apt source, the program NODE, and npm.
# FOLDER keeps that system for the next build. With `base`, the stand-in itself is the result.
set -euo pipefail
node=$1
folder=$2
image=$3
if [ $$ -ne 1 ]; then exec unshare --mount --pid --fork --kill-child --mount-proc bash "$0" "$@"; fi

work=$folder/work
mkdir -p "$work"
mount -t tmpfs -o mode=755 tmpfs "$work"
export TMPDIR=$work

codename=$(. /etc/os-release && echo "$VERSION_CODENAME")
packages=passwd,libatomic1
system=$folder/$codename-$packages.tar
if [ ! -e "$system" ]; then
  mirror=$(apt-get indextargets --format '$(REPO_URI)' "Release: $codename" 'Identifier: Packages' | sed -n 1p)
  [ -n "$mirror" ] || { echo "apt knows no source of $codename. Run apt-get update." >&2; exit 1; }
  apt-config dump | { grep -E '^Acquire::(Check-|https?::Proxy)' || true; } >"$work/apt.conf"
  echo 'Acquire::Languages "none"; Acquire::Retries "3";' >>"$work/apt.conf"
  mmdebstrap --quiet --mode=root --variant=apt --include="$packages" --aptopt="$work/apt.conf" --format=tar \
    --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
    --dpkgopt='path-exclude=/usr/share/man/*' "$codename" "$system.new" "deb $mirror $codename main"
  mv "$system.new" "$system"
fi

buildah() { command buildah --root "$work/root" --runroot "$work/run" --storage-driver overlay "$@"; }
base=$(buildah from scratch)
root=$(buildah mount "$base")
tar --extract --file "$system" --directory "$root"
install "$node" "$root/usr/local/bin/node"
mkdir -p "$root/usr/local/lib/node_modules" "$root/etc/ssl/certs"
cp -rL "$(dirname "$(readlink -f "$(command -v npm)")")/.." "$root/usr/local/lib/node_modules/npm"
ln -s ../lib/node_modules/npm/bin/npm-cli.js "$root/usr/local/bin/npm"
# npm reaches its registry in the same way as on this machine.
cp "${NODE_EXTRA_CA_CERTS:-/etc/ssl/certs/ca-certificates.crt}" "$root/etc/ssl/certs/ca-certificates.crt"
printf 'registry=%s\ncafile=/etc/ssl/certs/ca-certificates.crt\n' "$(npm config get registry)" >"$root/root/.npmrc"
buildah config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$base"
name=$(grep -om1 'node:[0-9][^ ]*' deploy/docker/Dockerfile)
buildah commit --quiet --rm "$base" "$name"

if [ "${4:-}" != base ]; then
  name=waiter
  cache=$(npm config get cache)
  mkdir -p "$cache"
  buildah build --isolation chroot --pull-never --volume "$cache:/root/.npm" --tag "$name" --file deploy/docker/Dockerfile .
fi
rm -rf "$image"
buildah push --quiet --disable-compression "$name" "dir:$image"
