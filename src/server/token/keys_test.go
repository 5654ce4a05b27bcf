package token

import (
	"crypto/rsa"
	"math/big"
	"os"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	. "github.com/onsi/gomega"
)

func TestKeyFilesAreBounded(t *testing.T) {
	w := NewWithT(t)
	check := func(size int) error {
		return must(Parse(keep(t, "", strings.Repeat("s", size)).option("HS256"))).CheckFiles()
	}
	w.Expect(check(1 << 20)).To(Succeed())
	w.Expect(check(1<<20 + 1)).To(And(MatchError(errInvalidOptions), MatchError(ContainSubstring("is larger than 1 MiB"))))
}

// The files are read every second. A new file gets the lowest free descriptor, which shows how many are in use.
func TestKeyFilesAreClosed(t *testing.T) {
	const reads = 100
	path := keep(t, "", "secret").private
	lowestFree := func() int {
		f := must(os.Open(path))
		defer f.Close()
		return int(f.Fd())
	}
	before := lowestFree()
	for range reads {
		must(readKeyFile(path))
	}
	NewWithT(t).Expect(lowestFree()).To(BeNumerically("<", before+reads/2))
}

// Anyone could sign with an empty HMAC secret.
func TestKeyringNeedsAKey(t *testing.T) {
	for method := range methods {
		NewWithT(t).Expect(newKeyring(jwt.GetSigningMethod(method), keyData{})).Error().To(MatchError(errMissingKey), method)
	}
}

func TestShortestRSAKey(t *testing.T) {
	w := NewWithT(t)
	check := func(bits uint) error {
		return checkKey(jwt.SigningMethodRS256, &rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), bits-1), E: 65537})
	}
	w.Expect(check(1024)).To(Succeed())
	w.Expect(check(1023)).To(MatchError(ContainSubstring("the RSA key has 1023 bits")))
}
