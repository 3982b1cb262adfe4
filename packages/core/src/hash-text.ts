/** The hash of session IDs: the balancer places a session by it, and a redacted trace has it in place of the ID. */

/** FNV-1a over the UTF-16 code units. */
export function hashText(text: string, seed = 0x811c9dc5): number {
  let value = seed;
  for (let i = 0; i < text.length; i++) value = Math.imul(value ^ text.charCodeAt(i), 0x01000193);
  return value;
}

/** What a redacted trace has in place of a session ID, e.g. `#5f0c9a1e`. Search for it to find the steps of a session. */
export const redactedId = (id: string): string => `#${(hashText(id) >>> 0).toString(16).padStart(8, '0')}`;
