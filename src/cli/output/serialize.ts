/** Formats documents so that no value can put a control character on a terminal. */

/** DEL and the C1 controls, which JSON leaves unescaped, and characters that YAML forbids or reads as line breaks. */
const UNSAFE = /[\u007f-\u009f\u2028\u2029\ufffe\uffff]/g;

/** For JSON, or YAML that has these characters only in double-quoted strings. */
export const escapeControls = (text: string): string =>
  text.replace(UNSAFE, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);

export const toJson = (document: unknown): string => escapeControls(JSON.stringify(document ?? null, null, 2));

export async function toYaml(value: unknown): Promise<string> {
  const { Document, visit } = await import('yaml');
  // Most readers use YAML 1.1, in which an unquoted `off` is false.
  const document = new Document(value, { compat: 'yaml-1.1' });
  visit(document, {
    Scalar(_key, node) {
      if (typeof node.value === 'string' && node.value.search(UNSAFE) >= 0) node.type = 'QUOTE_DOUBLE';
    },
  });
  return escapeControls(document.toString());
}
