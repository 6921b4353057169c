//go:build integration

package main

import (
	"context"
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The program, on a node of its own.
func Example() {
	if err := run(context.Background(), os.Stdout); err != nil {
		fmt.Println(err)
	}
	// Output:
	// "\x00\x00\x00\x00\x01\x02\x02\x02\x06tea\x02\fa gift"
	// "\x00\x00\x00\x00\x01\x02\x04\x02\bcups\x00"
}
