//go:build !node && !integration

package integration

const slowEnabled = false
