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
            "a file whose first line is the password",
            """
            For mounted secrets, instead of 'password'. It is read once, at the start, and must not
            be empty. CONFIG REWRITE never copies the password into the configuration file.
            """),
        Setting(
            .security, "cluster-secret", \.clusterSecret, SharedKey(), default: "",
            agreement: .same,
            "what the nodes of a cluster prove to one another",
            """
            Two nodes talk only when each has proved that it knows the secret, which is never sent.
            Without one, any program that reaches 'peer-listen' can read and write all data.
            """),
        Setting(
            .security, "cluster-secret-file", \.clusterSecretFile,
            Text(range: 0...4000, placeholder: "FILE"), default: "",
            "a file whose first line is the cluster secret",
            """
            Instead of 'cluster-secret'; it works like 'password-file'.
            """),
        Setting(
            .security, "protected-mode", \.isProtected, Flag(), default: "yes",
            "refuse to listen beyond this machine without secrets",
            """
            With yes, the server does not start when 'listen' or 'admin-listen' is reachable from
            other machines and 'password' is empty, or 'peer-listen' is and 'cluster-secret' is
            empty. Say no only where the network itself keeps strangers out.
            """),
        Setting(
            .security, "flush", \.allowsFlush, Flag(), default: "no", isChangeable: true,
            "allow FLUSHALL and FLUSHDB",
            """
            The two delete all data of all nodes. With no, they answer with an error.
            """),
    ]
}
