/**
 * Shortens node names for places with little room. Pod names and addresses differ in a small part, such as the end of
 * `orders-7d9f8b6c5d-x2k4p` or the middle of `orders-0.orders.default.svc`, so that part is kept.
 */

const lettersMax = 8;
const separator = /[-._:/]/;

const known = new WeakMap<readonly string[], ReadonlyMap<string, string>>();

/** A different label of at most 8 characters for each name. A name that fits is not changed. */
export function shortNames(names: readonly string[]): ReadonlyMap<string, string> {
  let labels = known.get(names);
  if (labels?.size !== names.length) known.set(names, (labels = shorten(names)));
  return labels;
}

/** Shortens the node names in a text, so that they stay distinct when the end of the text is cut off. */
export function withShortNames(text: string, names: readonly string[]): string {
  const labels = shortNames(names);
  return names
    .filter((name) => isLong(name) && text.includes(name))
    .toSorted((a, b) => b.length - a.length)
    .reduce((short, name) => short.replaceAll(name, () => labels.get(name) ?? name), text);
}

const isLong = (name: string): boolean => name.length > lettersMax;

function shorten(names: readonly string[]): ReadonlyMap<string, string> {
  const suffix = commonSuffix(names.filter(isLong));
  const stem = (name: string): string => name.slice(0, name.length - suffix.length);
  const schemes: readonly ((name: string, index: number) => string)[] = [
    (name) => tailOf(stem(name)),
    ...[3, 4, 2, 5, 1, 6, 7].map((head) => (name: string) => withoutMiddle(stem(name), head)),
    (name, index) => `${name.slice(0, lettersMax - 2 - String(index + 1).length)}…#${index + 1}`,
  ];
  let labels = names;
  for (const scheme of schemes) {
    labels = names.map((name, index) => (isLong(name) ? scheme(name, index) : name));
    if (new Set(labels).size === names.length) break;
  }
  return new Map(names.map((name, index) => [name, labels[index] ?? name]));
}

/** The segments with which all names end, such as a domain or a port. */
function commonSuffix(names: readonly string[]): string {
  const [first = '', ...others] = names;
  for (let at = 1; at < first.length && others.length > 0; at++) {
    const suffix = first.slice(at);
    if (separator.test(first.charAt(at)) && others.every((name) => name.endsWith(suffix) && name !== suffix))
      return suffix;
  }
  return '';
}

/** The end of a name, in whole segments if possible. */
function tailOf(name: string): string {
  if (!isLong(name)) return name;
  const start = name.slice(-lettersMax).search(separator);
  return `…${name.slice(start === -1 || start === lettersMax - 1 ? 1 - lettersMax : start + 1 - lettersMax)}`;
}

const withoutMiddle = (name: string, head: number): string =>
  isLong(name) ? `${name.slice(0, head)}…${name.slice(name.length - (lettersMax - 1 - head))}` : name;
