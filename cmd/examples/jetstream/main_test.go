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
	// published a lamp: sequence 1, duplicate false
	// published a unicorn: sequence 2, duplicate false
	// published a lamp: sequence 1, duplicate true
	// published a chair: sequence 3, duplicate false
	// shipped a lamp
	// shipped a chair
	// dead letter on failed.fr: a unicorn, out of stock
	// totals: map[de:2 fr:1]
}
