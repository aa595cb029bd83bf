// Node writes its compile cache when it exits, but backends are killed.
setTimeout(require('node:module').flushCompileCache, 100).unref()
