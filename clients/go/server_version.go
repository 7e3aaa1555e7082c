package andyx

import (
	"fmt"
	"slices"
)

const (
	protocolVersion uint16 = 3
	oldestServer           = "0.7.0"
)

// checkServerVersion rejects a server that is older than oldestServer, or that reports no version.
func checkServerVersion(version string) *Error {
	if slices.Compare(majorAndMinor(version), majorAndMinor(oldestServer)) >= 0 {
		return nil
	}
	return fail(ErrUnsupportedVersion, "the server has version '%s', but this client requires version %s or later", version, oldestServer).
		withRemedy("Upgrade the server to version " + oldestServer + " or later.")
}

func majorAndMinor(version string) []int {
	var major, minor int
	_, _ = fmt.Sscanf(version, "%d.%d", &major, &minor) // A number that is missing counts as 0.
	return []int{major, minor}
}
