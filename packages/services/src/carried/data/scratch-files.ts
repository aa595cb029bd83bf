/** Directories that tools and frameworks fill by themselves, and can fill again. */
const CACHES: ReadonlySet<string> = new Set([
  ...['.cache', 'cache', 'caches', '.tmp', 'tmp', 'temp', 'log', 'logs', '.git'],
  ...['node_modules', '.npm', '.pnpm-store', 'pnpm', '.yarn', '.bun', '.node-gyp', 'configstore', 'nextjs-nodejs'],
  ...['.next', '.nuxt', '.svelte-kit', '.astro', '.vite', '.turbo', '.parcel-cache'],
  ...['__pycache__', '.venv', 'venv', 'site-packages', 'staticfiles', '.matplotlib', '.gunicorn', '.streamlit'],
  ...['.cargo', '.rustup', '.gradle', '.m2', '.bundle', '.gem', '.dotnet', '.java', '.pki', 'telemetry'],
])
const SCRATCH_FILE =
  /\.(?:log(?:\.\d+)?|pid|lock|sock|tmp|pyc|tsbuildinfo)$|-(?:shm|journal)$|^(?:core|nohup\.out|\.\w+_history)$/

/** Returns true for a directory whose content is not looked at. Waiter's own begin with `.waiter`. */
export function isCacheDirectory(name: string): boolean {
  return CACHES.has(name.toLowerCase()) || name.startsWith('.waiter')
}

export function isScratchFile(name: string): boolean {
  return SCRATCH_FILE.test(name) || name.startsWith('.waiter')
}
