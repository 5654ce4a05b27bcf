package member

import "errors"

// ErrStartOver is a fatal error after which the caller should stop the member and start it again.
var ErrStartOver = errors.New("member: this member lost its data and bootstrapped before its cluster reached it; it rejoins at its next start")

// ErrTooManySnapshots means that there is no memory for another download.
var ErrTooManySnapshots = errors.New("etcdserver: too many snapshot downloads in progress; retry when one has finished")
