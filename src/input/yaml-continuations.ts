/** PyYAML, which Ansible uses, accepts any indentation within brackets and quotes. The YAML standard does not. Pure. */

/** What precedes a value: list dashes, a key, an anchor and a tag. */
const VALUE_START = /^([ -]*)(?:[\w.-]+ ?: +)?(?:[&!]\S+ +){0,2}/;
const INDENT_MAX = 64;

interface Open {
  depth: number;
  quote: string;
}

/** Follows the brackets and quotes of a line, and stops when the value has ended. */
function scan(line: string, open: Open): void {
  let previous = ',';
  for (let at = 0; at < line.length; at += 1) {
    const character = line.charAt(at);
    if (open.quote === '"' && character === '\\') at += 1;
    else if (open.quote === "'" && line.startsWith("''", at)) at += 1;
    else if (open.quote !== '') open.quote = character === open.quote ? '' : open.quote;
    else if (character === '#' && /^\s?$/.test(line.charAt(at - 1))) return;
    else if (`"'`.includes(character) && '[{,:'.includes(previous)) open.quote = character;
    else if ('[{'.includes(character)) open.depth += 1;
    else if (']}'.includes(character)) open.depth -= 1;

    if (open.depth <= 0 && open.quote === '') return;
    if (character !== ' ') previous = character;
  }
}

/** Indents the later lines of each bracketed or quoted value. Line numbers stay the same. */
export function indentContinuations(text: string): string {
  const open: Open = { depth: 0, quote: '' };
  let indent = 0;
  let isInBlockScalar = false;

  const indented = (line: string): string => {
    if (open.depth > 0 || open.quote !== '') {
      scan(line, open);
      return line === '' ? line : ' '.repeat(Math.min(indent + 1, INDENT_MAX)) + line;
    }
    if (line.trim() === '' || (isInBlockScalar && line.search(/\S/) > indent)) return line;

    const [start = '', dashes = ''] = VALUE_START.exec(line) ?? [];
    const value = line.slice(start.length);
    indent = dashes.length;
    isInBlockScalar = /^[|>]/.test(value);
    open.depth = 0;
    if (/^[[{"']/.test(value)) scan(value, open);
    return line;
  };
  return text.split('\n').map(indented).join('\n');
}
