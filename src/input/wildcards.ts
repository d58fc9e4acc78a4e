/** Wildcard patterns. A regular expression would take exponential time for a pattern with many stars. Pure. */

function matches(pattern: string, text: string, anyCharacter: string | null): boolean {
  let inPattern = 0;
  let inText = 0;
  /** Where to resume if the last `*` has to cover one more character. */
  let retry: { readonly inPattern: number; inText: number } | null = null;

  while (inText < text.length) {
    const expected = pattern[inPattern];
    if (expected === '*') {
      inPattern += 1;
      retry = { inPattern, inText };
    } else if (expected === text[inText] || expected === anyCharacter) {
      inPattern += 1;
      inText += 1;
    } else if (retry === null) return false;
    else {
      retry.inText += 1;
      ({ inPattern, inText } = retry);
    }
  }

  return /^\**$/.test(pattern.slice(inPattern));
}

/** Whether `pattern` matches all of `text`. `*` is its only wildcard. */
export const matchesStars = (pattern: string, text: string): boolean => matches(pattern, text, null);

/** Like {@link matchesStars}, and `?` matches any one character, as in OpenSSH's patterns. */
export const matchesSshPattern = (pattern: string, text: string): boolean => matches(pattern, text, '?');
