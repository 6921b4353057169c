// Package awsconfig builds the S3 driver of the command line from its settings, AWS's environment variables and AWS's profiles, in
// that order of precedence.
//
// Invariant: a role is used only if the settings name its kind. Without credentials, opening a store fails and nothing is probed.
//
// It must not read the environment except through the function that it is given.
package awsconfig
