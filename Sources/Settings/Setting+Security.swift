extension Setting {
    static let security: [Setting] = [
        Setting(
            .security, "password", aliases: ["requirepass"], \.password, Password(), default: "",
            isChangeable: true, agreement: .same,
            "what clients must give with AUTH, and admins over HTTP",
            """
            HELLO takes it, too; over HTTP it goes into `Authorization: Bearer PASSWORD` or into a
            browser's dialog, with any user name. Without one, nobody is asked. Prefer
            'password-file' or this file to the command line, where every user of the machine can
            read it. Redis' name for it, 'requirepass', is understood as well.
            """),
        Setting(
            .security, "password-file", \.passwordFile, Text(range: 0...4000, placeholder: "FILE"),
            default: "",
            "file whose first line is the password",
            """
            An alternative to 'password', for mounted secrets. It is read once, at startup, and must
            not be empty. CONFIG REWRITE never copies the password into the configuration file.
            """),
        Setting(
            .security, "cluster-secret", \.clusterSecret, SharedKey(), default: "",
            agreement: .same,
            "shared secret with which nodes authenticate each other",
            """
            Each side of a peer connection proves that it knows the secret, which is never sent.
            Without one, any program that reaches 'peer-listen' can read and write all data.
            """),
        Setting(
            .security, "cluster-secret-file", \.clusterSecretFile,
            Text(range: 0...4000, placeholder: "FILE"), default: "",
            "file whose first line is the cluster secret",
            """
            An alternative to 'cluster-secret'; it works like 'password-file'.
            """),
        Setting(
            .security, "protected-mode", \.isProtected, Flag(), default: "yes",
            "require secrets on addresses that other machines can reach",
            """
            With yes, the node does not start if 'listen' or 'admin-listen' is reachable from other
            machines and 'password' is empty, or if 'peer-listen' is and 'cluster-secret' is empty.
            Use no only on a network that is itself protected.
            """),
        Setting(
            .security, "flush", \.allowsFlush, Flag(), default: "no", isChangeable: true,
            "allow FLUSHALL and FLUSHDB",
            """
            Both commands delete all data on all nodes. With no, they return an error.
            """),
    ]
}
