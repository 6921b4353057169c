// Command millstream-full is millstream under the name that the build with all connectors had in 0.2.0. Use millstream.
//
// It must not differ from cmd/millstream; a test there compares the two.
package main
