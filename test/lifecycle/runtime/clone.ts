/** Copies the simulated world, so that several histories can continue from one prefix. */

/** A process has ended by the time of a copy, and is only compared by identity. */
const isShared = (value) =>
  typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || value instanceof RegExp || 'io' in value;

/** Unlike `structuredClone`, this keeps accessors. `copies` maps objects to their copies, and may have entries already. */
export function deepClone(value, copies = new Map()) {
  if (isShared(value)) return value;
  if (copies.has(value)) return copies.get(value);

  const clone = (one) => deepClone(one, copies);
  const copy = new value.constructor();
  copies.set(value, copy);
  if (Array.isArray(value)) for (const one of value) copy.push(clone(one));
  else if (value instanceof Map) for (const [key, one] of value) copy.set(clone(key), clone(one));
  else if (value instanceof Set) for (const one of value) copy.add(clone(one));
  else cloneInto(copy, value, copies);
  return copy;
}

export function cloneInto(target, source, copies) {
  for (const key of Object.getOwnPropertyNames(source)) {
    const own = Object.getOwnPropertyDescriptor(source, key);
    if (own.enumerable && own.writable) target[key] = deepClone(own.value, copies);
    else Object.defineProperty(target, key, 'value' in own ? { ...own, value: deepClone(own.value, copies) } : own);
  }
}
