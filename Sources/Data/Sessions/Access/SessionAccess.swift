internal import MartletAccessControl

/// Who a connection's client is.
struct SessionAccess {
    /// The default user until the client authenticates as another.
    var user: User
    var isAuthenticated: Bool
    /// Whether commands go through `ClientSession.screen`. For an authenticated user without
    /// restrictions, on a node without monitors, this test is the whole cost of access control.
    var isScreened = true

    init(defaultUser: User) {
        user = defaultUser
        isAuthenticated = defaultUser.isOpen
    }
}
