/** Remembers a function's result for as long as its argument lives. The argument must never change. */
export function oncePerObject<Key extends object, Value>(compute: (key: Key) => Value): (key: Key) => Value {
  const known = new WeakMap<Key, Value>()
  return key => known.getOrInsertComputed(key, compute)
}
