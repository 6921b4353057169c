package topology

import "cmp"

// maxStandbys is the maximum for Standbys.
const maxStandbys = 99

// Standbys sets the number of standby replicas: on how many other nodes the state stores of each task are kept up to date, so
// that one of them can take the task over at once. Only nodes that run the topology host standbys, and only for stores with a
// changelog. The default is one in a cluster of three or more nodes, and otherwise none.
func Standbys(n int) BuilderOption {
	return builderOption(func(b *Builder) {
		b.standbys = cmp.Or(n, -1)
		if n < 0 || n > maxStandbys {
			b.fault(b.at, "Standbys is %d, it takes 0 to %d", n, maxStandbys)
		}
	})
}
