package auth

import "context"

// Current returns ErrAuthOldRevision if who logged in before the user was deleted or got its present password. A JWT would otherwise
// outlive both for every request that Root or Anyone authorizes.
//
// The result depends on what this member has seen since it started, so Decide must not use it: members check it when a request arrives.
func (v *View) Current(who Identity) error {
	if !v.enabled || who.Certificate || who.User == "" {
		return nil
	}
	since := v.revision
	if u := v.users.get(who.User); u != nil {
		since = u.since
	}
	if who.Revision < since {
		return ErrAuthOldRevision
	}
	return nil
}

// MayBeCurrent reports whether Current rejects who only because this member has not seen when the user got its password.
func (v *View) MayBeCurrent(who Identity) bool {
	u := v.users.get(who.User)
	return u != nil && u.estimated
}

// Renew returns the identity under which a call that is already open continues in this view. It outlasts the expiry of its token and
// changes to other users. Errors: ErrUserEmpty for an anonymous caller, and that of Current.
func (v *View) Renew(who Identity) (Identity, error) {
	if !v.enabled {
		return who, nil
	}
	if who.User == "" {
		return Identity{}, ErrUserEmpty
	}
	if err := v.Current(who); err != nil {
		return Identity{}, err
	}
	who.Revision = max(who.Revision, v.revision) // a JWT may be ahead of this member
	return who, nil
}

// UnchangedFor reports whether a user has had the same permissions in every view from earlier to v. It may return false if so.
func (v *View) UnchangedFor(name string, earlier *View) bool {
	u := v.users.get(name)
	return u != nil && u == earlier.users.get(name) && v.enabled == earlier.enabled
}

// AfterChange calls f in its own goroutine once v is no longer the current view, unless stop is called first.
func (v *View) AfterChange(f func()) (stop func() bool) { return context.AfterFunc(v.lifetime, f) }
