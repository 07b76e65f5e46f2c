#!/bin/sh
# Installed as `mc` in the image, for the health check of compose files that were written for MinIO. It is not MinIO's
# client. `mc ready local` waits until the node in this container is ready, and everything else is refused.
set -eu

words=
for word in "$@"; do
  case "$word" in
    # The node's certificate is never verified, and only the exit code counts.
    --insecure | --quiet | -q | --no-color) ;;
    *) words="$words $word" ;;
  esac
done

if [ "${words%/}" != ' ready local' ]; then
  echo "mc: this image has only \`mc ready local\`, not MinIO's client. Run mc from its own image, or use" \
    "\`predastore bucket add\` and the other commands of \`predastore --help\`." >&2
  exit 2
fi

until s3d ready; do sleep 2; done
