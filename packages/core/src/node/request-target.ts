/** The target of an HTTP request, which a client or proxy may send as a whole URL (RFC 9112, 3.2.2). */
export interface RequestTarget {
  /** The host and port of a target in absolute form, which replace the Host header. */
  readonly authority: string | undefined;
  readonly path: string;
  /** Without the question mark. */
  readonly query: string;
}

/** Unlike `URL`, it does not normalise the path, so both forms of a target are routed alike. */
export function requestTarget(target = ''): RequestTarget {
  const [, authority, path = '', query = ''] =
    /^(?:(?:http|ws)s?:\/\/([^/?]*))?([^?]*)\??(.*)$/is.exec(target) ?? [];
  return { authority, path: path === '' ? '/' : path, query };
}
