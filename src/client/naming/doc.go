// Package naming groups the packages for service discovery. Package endpoints registers and reads service addresses, and package
// resolver passes them to gRPC. The example shows both.
package naming
