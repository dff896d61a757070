#include "martlet_curl.h"

#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#include <dlfcn.h>
#include <expat.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#undef curl_easy_setopt
#undef curl_easy_getinfo

#define FUNCTIONS(F)                                                                       \
  F(curl, curl_global_init) F(curl, curl_easy_init) F(curl, curl_easy_cleanup)             \
  F(curl, curl_easy_setopt) F(curl, curl_easy_perform) F(curl, curl_easy_getinfo)          \
  F(curl, curl_slist_append) F(curl, curl_slist_free_all) F(expat, XML_ParserCreate)       \
  F(expat, XML_ParserFree) F(expat, XML_SetUserData) F(expat, XML_SetEndElementHandler)    \
  F(expat, XML_SetCharacterDataHandler) F(expat, XML_Parse)

#define DECLARE(library, name) __typeof__(name) *name;
static struct { FUNCTIONS(DECLARE) } loaded;
static bool is_loaded;

static void load(void) {
  void *curl = dlopen("libcurl.so.4", RTLD_NOW), *expat = dlopen("libexpat.so.1", RTLD_NOW);
#define FIND(library, name) \
  if (!library || !(loaded.name = dlsym(library, #name))) return;
  FUNCTIONS(FIND)
  is_loaded = loaded.curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
}

struct martlet_http_t {
  CURL *curl;
  struct curl_slist *headers;
  void *context;
  martlet_http_receiver_t receive;
  char error[CURL_ERROR_SIZE];
};

#define SET(option, value) loaded.curl_easy_setopt(http->curl, CURLOPT_##option, value)

static size_t received(char *bytes, size_t one, size_t size, void *context) {
  martlet_http_t *http = context;
  return http->receive(http->context, false, bytes, size) ? size : 0;
}

static size_t received_header(char *line, size_t one, size_t size, void *context) {
  martlet_http_t *http = context;
  return http->receive(http->context, true, line, size) ? size : 0;
}

static int progressed(void *context, curl_off_t to_get, curl_off_t got, curl_off_t to_send,
                      curl_off_t sent) {
  martlet_http_t *http = context;
  return http->receive && !http->receive(http->context, false, "", 0);
}

martlet_http_t *martlet_http_open(const char *ca_file) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, load);
  martlet_http_t *http = is_loaded ? calloc(1, sizeof *http) : NULL;
  if (!http) return NULL;
  http->curl = loaded.curl_easy_init();
  if (!http->curl) {
    martlet_http_close(http);
    return NULL;
  }
  if (*ca_file) SET(CAINFO, ca_file);
  // Requests go to the endpoint alone: through no proxy of the environment, and to no redirect.
  SET(PROXY, "");
  SET(FOLLOWLOCATION, 0L);
  SET(NOSIGNAL, 1L);
  SET(CONNECTTIMEOUT, 10L);
  SET(LOW_SPEED_LIMIT, 1024L);
  SET(LOW_SPEED_TIME, 30L);
  SET(ERRORBUFFER, http->error);
  SET(WRITEFUNCTION, received);
  SET(WRITEDATA, http);
  SET(HEADERFUNCTION, received_header);
  SET(HEADERDATA, http);
  SET(XFERINFOFUNCTION, progressed);
  SET(XFERINFODATA, http);
  SET(NOPROGRESS, 0L);
  return http;
}

void martlet_http_close(martlet_http_t *http) {
  loaded.curl_easy_cleanup(http->curl);
  loaded.curl_slist_free_all(http->headers);
  free(http);
}

void martlet_http_add_header(martlet_http_t *http, const char *line) {
  struct curl_slist *longer = loaded.curl_slist_append(http->headers, line);
  if (longer) http->headers = longer;
}

long martlet_http_send(martlet_http_t *http, const char *method, const char *url, const void *body,
                       size_t size, void *context, martlet_http_receiver_t receive) {
  const bool has_body = strcmp(method, "PUT") == 0;
  http->context = context;
  http->receive = receive;
  SET(POSTFIELDS, has_body ? body : "");
  SET(POSTFIELDSIZE_LARGE, (curl_off_t)(has_body ? size : 0));
  if (!has_body) SET(HTTPGET, 1L);
  SET(CUSTOMREQUEST, method);
  SET(URL, url);
  SET(HTTPHEADER, http->headers);
  const CURLcode code = loaded.curl_easy_perform(http->curl);
  SET(HTTPHEADER, NULL);
  loaded.curl_slist_free_all(http->headers);
  http->headers = NULL;
  http->receive = NULL;
  if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE) {
    return martlet_http_untrusted;
  }
  long status = martlet_http_failed;
  if (code == CURLE_OK) loaded.curl_easy_getinfo(http->curl, CURLINFO_RESPONSE_CODE, &status);
  return status;
}

const char *martlet_http_error(const martlet_http_t *http) { return http->error; }

typedef struct {
  void *context;
  martlet_xml_visitor_t visit;
} document_t;

static void found_text(void *context, const char *text, int size) {
  document_t *document = context;
  document->visit(document->context, NULL, text, size);
}

static void found_end(void *context, const char *name) {
  document_t *document = context;
  document->visit(document->context, name, "", 0);
}

bool martlet_xml_parse(const void *bytes, int size, void *context, martlet_xml_visitor_t visit) {
  XML_Parser parser = loaded.XML_ParserCreate(NULL);
  if (!parser) return false;
  document_t document = {context, visit};
  loaded.XML_SetUserData(parser, &document);
  loaded.XML_SetCharacterDataHandler(parser, found_text);
  loaded.XML_SetEndElementHandler(parser, found_end);
  const bool is_valid = loaded.XML_Parse(parser, bytes, size, true) == XML_STATUS_OK;
  loaded.XML_ParserFree(parser);
  return is_valid;
}
