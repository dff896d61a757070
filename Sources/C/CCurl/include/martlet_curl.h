// HTTP requests with libcurl, and XML with Expat. Both are loaded at their first use, so a node
// that does not use S3 runs without them.

#ifndef MARTLET_CURL_H
#define MARTLET_CURL_H

#include <stdbool.h>
#include <stddef.h>

typedef struct martlet_http_t martlet_http_t;

// A client that keeps its connection. NULL if a library is missing.
// An empty `ca_file` means the system's CAs.
martlet_http_t *martlet_http_open(const char *ca_file);
void martlet_http_close(martlet_http_t *http);

// Adds a header to the next request.
void martlet_http_add_header(martlet_http_t *http, const char *line);

// Takes a header line or a part of the body, and about once a second an empty part. False cancels
// the request.
typedef bool (*martlet_http_receiver_t)(void *context, bool is_header, const void *bytes,
                                        size_t size);

enum { martlet_http_failed = 0, martlet_http_untrusted = 1 };

// Returns the HTTP status, or one of the two above. Only a PUT has a body.
long martlet_http_send(martlet_http_t *http, const char *method, const char *url, const void *body,
                       size_t size, void *context, martlet_http_receiver_t receive);

// Why the last request has no status.
const char *martlet_http_error(const martlet_http_t *http);

// Calls `visit` with a NULL name for text, and with a name at the end of each element. Returns
// whether the document is well-formed. It needs an open client.
typedef void (*martlet_xml_visitor_t)(void *context, const char *name, const void *text, int size);
bool martlet_xml_parse(const void *bytes, int size, void *context, martlet_xml_visitor_t visit);

#endif
