package deploy

import (
	"errors"
	"fmt"
	"strings"
)

// Cluster is what Kubernetes and Compose are both told.
type Cluster struct {
	Name    string // of the cluster; its members and other objects are named after it
	Image   string
	Members int // one, or three and more
}

// founders is how many members are named to all. Later ones join those, so a cluster grows without a restart.
const founders = 3

func (c Cluster) check(most int) error {
	var members error
	switch {
	case c.Members == 2:
		members = errors.New("--members 2 makes nothing safer than 1, since both have to be there: take 1, or 3 and more")
	case c.Members < 1 || c.Members > most:
		members = fmt.Errorf("--members %d is not from 1 to %d", c.Members, most)
	}
	return errors.Join(clusterName.check("name", c.Name), imageName.check("image", c.Image), members)
}

// join lists the links of the founders, given the host of each member from 0 on. A member alone is told none: it would
// wait for others.
func (c Cluster) join(host func(index int) string) string {
	if c.Members < founders {
		return ""
	}
	var links []string
	for i := range founders {
		links = append(links, host(i)+":7080")
	}
	return strings.Join(links, ",")
}
