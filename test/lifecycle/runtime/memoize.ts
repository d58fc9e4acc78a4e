/** Keeps the results of a slow function whose result depends only on the key. */
export function memoize(compute, keyOf = (first) => first) {
  const results = new Map();
  return (...args) => {
    const key = keyOf(...args);
    if (!results.has(key)) {
      if (results.size > 5_000) results.clear();
      results.set(key, compute(...args));
    }
    return results.get(key);
  };
}
