// Command millstream-full is millstream with every connector. It takes longer to build and is larger, and is the same otherwise: either
// opens the data of the other, and they can be members of one cluster.
//
// It must not have anything but the list of those connectors.
package main
