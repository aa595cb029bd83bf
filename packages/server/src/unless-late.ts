/** Waits for `work`. After `msMax` it returns or throws what `onLate` does. It leaves no timer behind. */
export async function unlessLate<Done, Late>(
  work: Promise<Done>,
  msMax: number,
  onLate: () => Late,
): Promise<Done | Late> {
  const late = Promise.withResolvers<void>()
  const timer = setTimeout(late.resolve, msMax)
  return await Promise.race([work, late.promise.then(onLate)]).finally(() => clearTimeout(timer))
}
