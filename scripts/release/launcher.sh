#!/bin/sh
# Starts a program of kvorum with the Node.js that lies in lib/, whatever the PATH is.
self=$0
if [ -L "$self" ]; then self=$(command -p readlink -f -- "$self"); fi
case $self in /*) ;; *) self=$PWD/$self ;; esac
lib=${self%/*}/lib
if [ ! -x "$lib/node/bin/node" ]; then
  echo "$0 needs the directory lib/ of its archive beside it. Link to it (ln -s) instead of copying it." >&2
  exit 127
fi
if [ -d "$lib/node/extra" ]; then
  export LD_LIBRARY_PATH="${LD_LIBRARY_PATH:+$LD_LIBRARY_PATH:}$lib/node/extra"
fi
