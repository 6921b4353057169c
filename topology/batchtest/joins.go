package batchtest

var moreJoinEndings []ending

var joinStages []stage
