package grouptable

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

// Goal: each key has its own number and values, at any width. Method: seeded keys, also empty and long ones, against a map.
func TestTableAgainstMap(t *testing.T) {
	for _, width := range []int{1, 6, 127, 300} {
		random, table := rand.New(rand.NewPCG(1, 2)), Table{Width: width}
		numbers, counts := map[string]int{}, map[string]uint64{}
		for range 20_000 {
			key := strings.Repeat(strconv.Itoa(random.IntN(1500)), []int{0, 1, 200}[random.IntN(3)])
			group, ok := table.Find([]byte(key))
			if !ok {
				group, numbers[key] = table.Insert([]byte(key)), len(numbers)
			}
			last := &table.Values(group)[width-1]
			if group != numbers[key] || table.Key(group) != key || last.Num != counts[key] || table.Len() != len(numbers) {
				t.Fatalf("width %d: %.20q is group %d with %d rows", width, key, group, last.Num)
			}
			last.Num++
			counts[key]++
		}
	}
}
