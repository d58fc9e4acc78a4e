/** Selectors, which are accepted wherever a range is. Pure. */

/** Whether an argument contains a selector, such as `mg0,@role=worker`. */
export function isSelector(word: unknown): word is string {
  return typeof word === 'string' && /(^|,)@[a-z]+[=:]/.test(word);
}
