/** Tells whether user code can see its `signal` parameter. One that cannot is spared the creation of an `AbortSignal` for each call. */

type Method = (...args: never[]) => unknown;

/** A parameter list without rest parameters, defaults and comments. */
const plainParameters = /^[\w$\s]*(\([\w$\s,:{}[\]]*\)|=>)/;
const hiddenAccess = /\b(arguments|eval)\b|\[native code\]/;
/** Registered, because an application may bundle its engine with a copy of this package. */
const forwarded: unique symbol = Symbol.for('@cluster/manager.forwardsSignal');
const arities = new WeakMap<Method, number>();

/** True unless the source of the function proves otherwise. @param position of the parameter, from 1. */
export function takesSignal(
  method: Method & { readonly [forwarded]?: () => boolean },
  position: number,
): boolean {
  if (method[forwarded] !== undefined) return method[forwarded]();
  let arity = arities.get(method);
  if (arity === undefined) {
    const source = Function.prototype.toString.call(method);
    const list = plainParameters.exec(source)?.[0];
    // Not `length`, which a wrapper may have redefined.
    arity = list === undefined || hiddenAccess.test(source) ? Infinity : topLevelCommas(list) + 1;
    arities.set(method, arity);
  }
  return arity >= position;
}

function topLevelCommas(list: string): number {
  let [commas, depth] = [0, 0];
  for (const character of list.replace(/,\s*\)$/, '')) {
    if (character === '{' || character === '[') depth++;
    else if (character === '}' || character === ']') depth--;
    else if (character === ',' && depth === 0) commas++;
  }
  return commas;
}

/** Marks an adapter that only passes its signal on. @param isTaken whether the user code behind it takes the signal. */
export const forwardingSignal = <Adapter extends Method>(adapter: Adapter, isTaken: () => boolean): Adapter =>
  Object.defineProperty(adapter, forwarded, { value: isTaken });
