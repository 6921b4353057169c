package deploy

import (
	"errors"
	"fmt"
	"strings"
)

// Cluster is the settings that Kubernetes and Compose share.
type Cluster struct {
	Name    string // of the cluster; its nodes and other objects are named after it
	Image   string
	Members int // the number of nodes: one, or three and more
}

// founders is how many nodes every node's join setting lists. Further nodes join those, so a cluster grows without a restart.
const founders = 3

func (c Cluster) check(most int) error {
	var nodes error
	switch {
	case c.Members == 2:
		nodes = errors.New("--nodes 2 is no safer than 1, since both have to be up: use 1, or 3 and more")
	case c.Members < 1 || c.Members > most:
		nodes = fmt.Errorf("--nodes %d is not from 1 to %d", c.Members, most)
	}
	return errors.Join(clusterName.check("name", c.Name), imageName.check("image", c.Image), nodes)
}

// join returns the link addresses of the founding nodes, given each node's host by index. A single node gets none, because it
// would wait for others.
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
