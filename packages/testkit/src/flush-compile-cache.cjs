// Flushes the compile cache early, because Node writes it only on exit and test backends are killed.
setTimeout(require('node:module').flushCompileCache, 100).unref()
