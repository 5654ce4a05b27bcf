package input

import (
	"fmt"
	"io"
	"os"
	"strings"
)

// maxPasswordFileBytes guards against a path that names something else, such as a database or a device.
const maxPasswordFileBytes = 64 << 10

// ReadPassword returns the password in a file, without a byte-order mark and final line breaks. Spaces and quotes are part of it.
// An empty file is an error.
func ReadPassword(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxPasswordFileBytes+1))
	password := strings.TrimRight(strings.TrimPrefix(string(data), "\uFEFF"), "\r\n")
	switch {
	case err != nil:
		return "", err
	case len(data) > maxPasswordFileBytes:
		return "", fmt.Errorf("%s is too large for a password file", path)
	case password == "":
		return "", fmt.Errorf("the password file %s is empty", path)
	}
	return password, nil
}
