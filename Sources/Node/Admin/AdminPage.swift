/// The dashboard: the page at `/` and its files below `/dashboard/`.
///
/// The files are in the `Dashboard` folder, and `MartletEmbedPlugin` compiles them in.
enum AdminPage {
    /// Allows only this node's own files and routes. Trusted Types make the browser reject every
    /// assignment of a string as HTML, so user text cannot become markup even by mistake.
    private static let policy = [
        "default-src 'none'", "script-src 'self'", "style-src 'self'", "img-src 'self'",
        "connect-src 'self'", "base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'",
        "require-trusted-types-for 'script'", "trusted-types 'none'",
    ].joined(separator: "; ")

    private static let contentTypes = [
        "css": "text/css", "html": "text/html", "js": "text/javascript", "svg": "image/svg+xml",
    ]

    /// The file at `path`; nil if the dashboard has none there.
    static func file(at path: String) -> HTTPResponse? {
        guard let file = embeddedFiles.first(where: { Self.path(of: $0.name) == path }),
            let suffix = file.name.split(separator: ".").last,
            let type = contentTypes[String(suffix)]
        else { return nil }
        var response = HTTPResponse(
            contentType: type + "; charset=utf-8", body: Array(file.text.utf8))
        response.headers.append((name: "Content-Security-Policy", value: policy))
        return response
    }

    private static func path(of name: String) -> String {
        name == "index.html" ? "/" : "/dashboard/" + name
    }
}
