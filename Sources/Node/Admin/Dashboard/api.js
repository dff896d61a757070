// Requests to the node that served the page.

/** Longer than the node itself waits for its loops and for replicas. */
const timeoutMs = 8000;

/** `status` is the HTTP status, or undefined if there was no response. */
export class RequestError extends Error {
  constructor(message, status) {
    super(message);
    this.status = status;
  }
}

/** Paths are relative, so that the page works over TLS and below a reverse proxy's prefix. */
export const get = path => send(path, {});

export const post = (path, body) => send(path,
  { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) });

async function send(path, options) {
  const url = new URL(path, document.baseURI);
  // fetch refuses a URL with credentials. The browser sends those of the page by itself.
  url.username = url.password = "";
  let response, text;
  try {
    response = await fetch(url, { ...options, cache: "no-store", signal: AbortSignal.timeout(timeoutMs) });
    text = await response.text();
  } catch (error) {
    throw new RequestError(error.name === "TypeError"
      ? "the connection failed" : `there was no response within ${timeoutMs / 1000} s`);
  }
  const body = parse(text);
  if (response.ok && body) return body;
  throw new RequestError(
    body?.error ?? `unexpected response with HTTP status ${response.status}`, response.status);
}

/** Null if `text` is not JSON, as with a proxy's error page. */
function parse(text) {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
