# Users beside `admin`, with the SHA-256 of their API keys: [{ user: alice, sha256: "…" }]
# Running pods read this file again when it is applied.
[]
