package membership_test

import (
	"context"
	"fmt"
	"os"

	"github.com/millstream-io/millstream/cluster/internal/membership"
)

// A node starts: its directory counts that, and has or gets a place in a cluster.
func ExampleSettle() {
	path, _ := os.MkdirTemp("", "millstream-")
	defer func() { _ = os.RemoveAll(path) }()
	for range 2 {
		d, err := membership.Open(path)
		if err != nil {
			panic(err)
		}
		start, _, err := d.Begin()
		if err != nil {
			panic(err)
		}
		// With addresses in Join it would wait for the others.
		is, err := membership.Settle(context.Background(), membership.Options{Directory: d})
		if err != nil {
			panic(err)
		}
		fmt.Println("start", start, "of member", is.Member, "which founded the cluster:", is.Founder())
	}
	// Output:
	// start 1 of member 1 which founded the cluster: true
	// start 2 of member 1 which founded the cluster: true
}
