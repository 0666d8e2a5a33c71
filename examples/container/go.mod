module container

go 1.27
