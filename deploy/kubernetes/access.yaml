# Running pods read this file again when it is applied. Each namespace here also needs the objects of object-namespace/.

# Access rules (docs/reference/pods.md#access-rules): [{ users: [alice], secrets: [alice.db] }]
access: []
# The namespaces whose WaiterToken objects become tokens.
object-namespaces: []
