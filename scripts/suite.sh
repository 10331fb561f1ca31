#!/bin/sh
# `npm run suite NAME -- FLAGS`: builds, and runs test/suites/NAME. docs/testing.md lists what each suite needs.
# The suite replaces this shell, so it gets the signals itself and can clean up.
set -eu
cd "$(dirname "$0")/.."

name=${1-}
if [ ! -f "test/suites/$name/main.ts" ]; then
  echo "usage: npm run suite NAME [-- FLAGS], where NAME is one of:" $(ls test/suites | grep -v README) >&2
  exit 2
fi
shift

node scripts/build.mjs
# A suite that needs namespaces of its own has a script that makes them.
if [ -f "test/suites/$name/run.sh" ]; then exec sh "test/suites/$name/run.sh" "$@"; fi
exec node --enable-source-maps --test-reporter=spec "dist/test/suites/$name/main.js" "$@"
