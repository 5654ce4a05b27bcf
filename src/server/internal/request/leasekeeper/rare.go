package leasekeeper

import "quoin.dev/pkg/rare"

var rareLateRenewal = rare.New("leasekeeper: a renewal arrived between expiry and revocation")
