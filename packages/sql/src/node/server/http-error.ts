/** A request that fails with an HTTP status, and not with an error inside the protocol. */
export class HttpError extends Error {
  readonly status: number;
  readonly code: string;

  constructor(status: number, code: string, message: string) {
    super(message);
    this.status = status;
    this.code = code;
  }
}

export const invalidRequest = (problem: string): HttpError => new HttpError(400, 'REQUEST_INVALID', problem);
