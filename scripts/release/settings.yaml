# The owner's settings for `npm run release`. docs/internals/releasing.md explains them.
# An option of the same name, such as --base-image, replaces a setting for one run.

# The name on npm, with a scope that you own: "@SCOPE/waiter". Without one, no package for a registry is built.
package-name: ""
# Where that package goes. Empty means npm's own registry.
npm-registry: ""
# The repository of the image. The chart of a release names it, with the version as its tag.
image: localhost/waiter
# Where the chart goes: "oci://HOST/PATH".
chart-registry: ""
# A Debian with Node 26 and npm. Empty means the one that deploy/docker/Dockerfile names.
base-image: ""
