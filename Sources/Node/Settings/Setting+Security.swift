extension Setting {
    static let security: [Setting] = [
        Setting(
            .security, "password", aliases: ["requirepass"], \.password, Password(), default: "",
            isChangeable: true, agreement: .same,
            "password of the default user",
            """
            Clients send it with AUTH or HELLO, HTTP clients as `Authorization: Bearer PASSWORD` or
            with Basic authentication. If it is empty, the default user needs no password, unless
            ACL SETUSER has given it one. Use 'password-file' or the configuration file: every user
            of the machine can read the command line. Redis' name 'requirepass' is accepted too.
            With a password, a cluster of several nodes also needs 'cluster-secret', and CONFIG SET
            cannot change the password: use 'martletctl config set --all'.
            """),
        Setting(
            .security, "password-file", \.passwordFile,
            BoundedText(range: 0...4000, placeholder: "FILE"),
            default: "",
            "file whose first line is the password",
            """
            An alternative to 'password', for mounted secrets. It is read once, at startup, and must
            not be empty. CONFIG REWRITE never copies the password into the configuration file.
            """),
        Setting(
            .security, "cluster-secret", \.clusterSecret, SharedKey(), default: "",
            isChangeable: true, agreement: .same,
            "shared secret with which nodes authenticate each other",
            """
            Each side of a peer connection proves that it knows the secret, which is never sent.
            Without one, any program that reaches 'peer-listen' can read and write all data. So a
            node whose clients must authenticate has no peers until it has a secret. To change it
            without an outage, see 'cluster-secret-alternate'.
            """),
        Setting(
            .security, "cluster-secret-file", \.clusterSecretFile,
            BoundedText(range: 0...4000, placeholder: "FILE"), default: "",
            "file whose first line is the cluster secret",
            """
            An alternative to 'cluster-secret'; it works like 'password-file'.
            """),
        Setting(
            .security, "cluster-secret-alternate", \.alternateClusterSecret, SharedKey(),
            default: "", isChangeable: true,
            "second cluster secret, accepted while the secret is rotated",
            """
            This node also connects to nodes whose 'cluster-secret' is this one. To rotate the
            secret, finish each step on all nodes before the next: set the new secret here, swap
            the two, and then empty this setting.
            """),
        Setting(
            .security, "cluster-secret-alternate-file", \.alternateClusterSecretFile,
            BoundedText(range: 0...4000, placeholder: "FILE"), default: "",
            "file whose first line is the alternate cluster secret",
            """
            An alternative to 'cluster-secret-alternate'; it works like 'password-file'.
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
            .security, "acl-recovery", \.isRecoveringACL, Flag(), default: "no",
            "ignore the ACL rules of the default user on this node",
            """
            For an operator who is locked out. With yes, the default user is enabled on this node,
            has all permissions, and authenticates with 'password' only. Repair the users with ACL
            SETUSER, then restart the node without this setting.
            """),
        Setting(
            .security, "acllog-max-len", \.aclLogEntriesMax, Count(0...10_000), default: "128",
            isChangeable: true,
            "how many entries ACL LOG keeps",
            """
            ACL LOG lists this node's denied commands and failed logins. The oldest are dropped.
            """),
        Setting(
            .security, "audit-log", \.auditLogPath,
            BoundedText(range: 0...4000, placeholder: "FILE"),
            default: "",
            "the file for administrative actions, failed logins and denied requests",
            """
            One line per event, in 'log-format'. If it is empty, the lines go to the standard error,
            whatever 'log-level' is. The file is opened for each write, so it can be rotated by
            renaming it.
            """),
        Setting(
            .security, "flush", \.allowsFlush, Flag(), default: "no", isChangeable: true,
            "allow FLUSHALL and FLUSHDB",
            """
            Both commands delete data on all nodes. With no, they return an error, and so
            does a DKEYS DELETE whose pattern has no literal character.
            """),
    ]
}
