# Limits the locks of one namespace, and so its share of the operator's memory and of the API server.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: fencedlock
spec:
  hard:
    count/fencedlocks.fencedlock.dev: "100"
    count/writeboundaries.fencedlock.dev: "200"
