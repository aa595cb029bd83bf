# Settings for `waiter deploy`. This file is optional.
# An instance gets only two requests at a time, so that a little traffic starts more instances.
concurrency-level: 2
cpus: 0.1
mem: 128
