package auth

// holders has the names of the users of each role, so that a change of a role does not visit all users.
type holders map[string]map[string]struct{}

func (h holders) add(user string, roles ...string) {
	for _, role := range roles {
		if h[role] == nil {
			h[role] = map[string]struct{}{}
		}
		h[role][user] = struct{}{}
	}
}

func (h holders) remove(user string, roles ...string) {
	for _, role := range roles {
		if delete(h[role], user); len(h[role]) == 0 {
			delete(h, role)
		}
	}
}
