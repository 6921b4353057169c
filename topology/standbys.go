package topology

import "cmp"

// mostStandbys is the most that Standbys takes.
const mostStandbys = 99

// Standbys says on how many other members the stores of each task are kept up to date, so that one of these can take the
// task over at once. Only members that run the topology stand by, and only for stores with a changelog. Without it there is
// one in a cluster of three or more members, else none.
func Standbys(n int) BuilderOption {
	return builderOption(func(b *Builder) {
		if b.standbys = cmp.Or(n, -1); n < 0 || n > mostStandbys {
			b.fault(b.at, "Standbys is %d, it takes 0 to %d", n, mostStandbys)
		}
	})
}
